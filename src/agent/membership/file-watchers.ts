// Reloads the files of cluster-files.ts when they change. Polls, because inotify misses changes on the NFS server.
import { existsSync } from 'node:fs';
import type { Ipv4 } from '../../base/addresses.ts';
import { FarmError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { subnetWarnings } from '../../cluster/map/nodes.ts';
import type { Settings } from '../settings/settings.ts';
import {
  absentStamp,
  fileStamp,
  findMap,
  type KeyFile,
  type MapFile,
  mapStamp,
  readAlwaysOnFile,
  readKeyFile,
  readMapFile,
} from './cluster-files.ts';
import { tablePath } from './map-source.ts';
import { identifySelf, localNetworks, type Self } from './own-node.ts';

export interface KeyWatcher {
  readonly keys: KeyFile['keys'];
  /** Reloads a changed key file. An invalid one is logged and ignored. */
  poll(): Promise<void>;
}

/** Throws the errors of readKeyFile on the initial read. */
export async function watchKeyFile(path: string, log: Log): Promise<KeyWatcher> {
  let key = await readKeyFile(path);

  async function poll(): Promise<void> {
    try {
      const stamp = await fileStamp(path);
      if (stamp === key.stamp) return;
      key = { ...key, stamp }; // log a bad key only once
      key = await readKeyFile(path);
      log('info', 'key.read', { file: path, keys: key.keys.length });
    } catch (error) {
      if (!(error instanceof FarmError)) throw error;
      log('error', 'key.refused', { code: error.code, reason: error.message, hint: error.hint });
    }
  }

  return {
    get keys() {
      return key.keys;
    },
    poll: oneAtATime(poll),
  };
}

export interface AlwaysOnWatcher {
  readonly addresses: readonly Ipv4[];
  /** Reloads a changed file. An invalid one is logged and ignored. */
  poll(): Promise<void>;
}

export async function watchAlwaysOnFile(log: Log, path = '/etc/farm/always-on'): Promise<AlwaysOnWatcher> {
  let addresses: readonly Ipv4[] = [];
  let stamp = absentStamp;

  async function poll(): Promise<void> {
    try {
      const found = await fileStamp(path);
      if (found === stamp) return;
      stamp = found; // log a bad list only once
      addresses = await readAlwaysOnFile(path);
      log('info', 'consent.read', { file: path, nodes: addresses.length });
    } catch (error) {
      if (!(error instanceof FarmError)) throw error;
      log('error', 'consent.refused', { reason: error.message, hint: error.hint });
    }
  }

  await poll();
  return {
    get addresses() {
      return addresses;
    },
    poll: oneAtATime(poll),
  };
}

export interface MapWatcherOptions {
  readonly settings: Settings;
  readonly file: MapFile;
  /** This machine's identity; undefined if it is not in the map. */
  readonly self: Self | undefined;
  /** The id that openmosix.config gives this node. */
  readonly configured: number | undefined;
  /** True if the map comes from discovery rather than a file. */
  readonly isDiscovering: boolean;
  /** Called after a map change that preserves this node's identity. */
  readonly onMap: () => void;
  /** Called if the agent must restart: `agent.restart`, `map.self`, `map.renumbered`. */
  readonly fail: (error: FarmError) => void;
  readonly log: Log;
}

export interface MapWatcher {
  readonly file: MapFile;
  /** Installs a map that did not come from a file. */
  setMap(file: MapFile): void;
  /** Checks for changes. Invalid contents never cause a rejection. */
  poll(): Promise<void>;
  /** Stops watching and ignores a poll in progress. */
  close(): void;
}

export function watchMapFile(options: MapWatcherOptions): MapWatcher {
  const { settings, self, log } = options;
  let { file } = options;
  let isClosed = false;
  logMap(file, log);

  async function poll(): Promise<void> {
    try {
      const isSet = existsSync(tablePath(settings)); // beside the agent's socket, so on no file server
      if (!options.isDiscovering)
        await readIfChanged(isSet ? tablePath(settings) : await findMap(settings.mapPath), isSet);
      else if (isSet || (settings.discovery === 'fallback' && (await hasMap()))) restart('there is a map now');
    } catch (error) {
      if (!(error instanceof FarmError)) throw error;
      if (['map.self', 'map.renumbered', 'agent.restart'].includes(error.code)) options.fail(error);
      else log('error', 'map.refused', { code: error.code, reason: error.message, hint: error.hint });
    }
  }

  async function readIfChanged(path: string, isSet: boolean): Promise<void> {
    const found = await mapStamp(path);
    if ((path === file.path && found === file.stamp) || isClosed) return;
    file = { ...file, stamp: found, path }; // log a bad map only once
    applyMap(await readMapFile(path), isSet);
  }

  /** Installs a new map, or stops the agent if its identity changed. */
  function applyMap(fresh: MapFile, isSet: boolean): void {
    const isEmpty = fresh.entries.length === 0;
    if (self === undefined || isEmpty) {
      if (isEmpty !== (self === undefined)) restart(`${fresh.path} has ${isEmpty ? 'no node' : 'nodes'} now`);
      return;
    }
    checkIdentity(identifySelf(fresh.map, settings, fresh.path, options.configured), self, fresh.path, isSet);
    setMap(fresh);
  }

  async function hasMap(): Promise<boolean> {
    try {
      await readMapFile(await findMap(settings.mapPath));
      return true;
    } catch (error) {
      if (error instanceof FarmError) return false;
      throw error;
    }
  }

  function restart(why: string): void {
    options.fail(new FarmError('agent.restart', why));
  }

  function setMap(fresh: MapFile): void {
    file = fresh;
    logMap(file, log);
    options.onMap();
  }

  return {
    get file() {
      return file;
    },
    setMap,
    poll: oneAtATime(poll),
    close() {
      isClosed = true;
    },
  };
}

/** Skips calls while the previous one is pending, e.g. on an unresponsive NFS server. */
export function oneAtATime(act: () => Promise<void>): () => Promise<void> {
  let busy = false;
  return async () => {
    if (busy) return;
    busy = true;
    await act().finally(() => {
      busy = false;
    });
  };
}

function logMap(file: MapFile, log: Log): void {
  for (const { line, message } of [...file.warnings, ...subnetWarnings(file.map, localNetworks())]) {
    log('warn', 'map.doubtful', { file: file.path, line, message });
  }
  log('info', 'map.read', { file: file.path, nodes: file.map.addresses.size });
}

/** Throws if this machine's identity changed. `isSet`: the map came from setpe, so the change is intended. */
function checkIdentity(fresh: Self, self: Self, path: string, isSet: boolean): void {
  if (fresh.id === self.id && fresh.address === self.address) return;
  throw new FarmError(
    isSet ? 'agent.restart' : 'map.renumbered',
    `${path} now says that this machine is node ${fresh.id} at ${fresh.address}, but it was node ${self.id} at ${self.address}`,
    'the agent takes a new identity when it is started again: systemctl restart farm-agent',
  );
}
