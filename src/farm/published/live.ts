// Reads farm.yaml and the overlay templates whenever they change, and publishes the new farm if farm.yaml is right.
import { type FSWatcher, lstatSync, mkdirSync, realpathSync, watch } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { FarmError, sentence } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import type { OverlaySource } from '../../overlay/render.ts';
import type { OverlayFile } from '../../tree/graft.ts';
import { configFile, overlayDirectory } from '../config/directory.ts';
import { doubtsOf } from '../config/doubts.ts';
import type { Farm, Network } from '../config/farm.ts';
import { indexFarm, type Registry } from '../config/registry.ts';
import { accountFiles, accountsDirectory } from '../config/server-account-files.ts';
import { readKey } from '../edit/key-file.ts';
import { type FarmOverlay, type OverlayFault, ownerFaults } from './farm-overlay.ts';
import { OneAtATime } from './one-at-a-time.ts';
import { type PackedList, packList } from './packed-list.ts';
import { type FarmReading, type ReadingOrder, readFarm } from './reading.ts';

/** A farm with everything that is derived from farm.yaml and the templates. All parts belong to the same texts. */
export interface Published extends Registry {
  readonly farm: Farm;
  readonly overlay: readonly OverlayFile[];
  readonly openmosixMap: string;
}

export interface LiveFarmOptions {
  readonly directory: string;
  /** Directory of the built-in overlay, `templates/root`. */
  readonly builtinOverlay: string;
  /** Files that come with the program rather than from a template directory, such as the agent. */
  readonly programFiles: readonly OverlayFile[];
  readonly log: Log;
  /** Directory of passwd, group and shadow for `users_from_server`. */
  readonly accounts?: string;
  /** Reads the farm after a change. A server has another thread do it. */
  readonly readAgain?: (order: ReadingOrder) => Promise<FarmReading>;
}

/** Milliseconds after a change before the farm is read: an editor writes, renames and sets times in one go. */
const settleTime = 100;

/** Milliseconds by which the time of a file may lag behind the clock: the kernel takes it from its last tick. */
const tick = 20;

export class LiveFarm {
  readonly directory: string;
  readonly key: Buffer;
  private readonly options: LiveFarmOptions;
  private current: Published;
  /** The rendered files of the published farm, if they came packed. */
  private packed: PackedList | undefined;
  private overlayFaults: FarmOverlay['faults'] = [];
  /** The last good version of each overlay file, by its path. */
  private goodSources: ReadonlyMap<string, OverlaySource> = new Map();
  private readonly watchers: FSWatcher[] = [];
  private readonly listeners: ((published: Published) => void)[] = [];
  private timer: NodeJS.Timeout | undefined;
  /** When the farm was last read, in milliseconds since the epoch. */
  private readAt = 0;
  private readonly reloads = new OneAtATime(() => this.reload());
  private isClosed = false;

  /** Reads the farm. Throws `FarmError` if farm.yaml is wrong; files of the overlays that are wrong are in `faults`. */
  constructor(options: LiveFarmOptions) {
    this.options = options;
    this.directory = options.directory;
    this.key = readKey(options.directory);
    this.current = this.take(readFarm(this.nextOrder()));
  }

  /** The last farm that was right. */
  get published(): Published {
    return this.current;
  }

  /** Returns the overlay of the published farm for another process. */
  packedOverlay(): PackedList {
    return this.packed === undefined ? packList(this.current.overlay) : [...this.packed, ...packList(this.options.programFiles)];
  }

  /** The files of the overlays that cannot be used, or not for all nodes. */
  get faults(): readonly OverlayFault[] {
    return this.presentFaults().map(({ cause: _, ...fault }) => fault);
  }

  /** Throws the first fault of the overlays, for commands that must have all files. */
  refuseFaults(): void {
    const [fault] = this.presentFaults();
    if (fault === undefined) return;
    const { cause: error, hint } = fault;
    throw new FarmError(error.code, error.message, hint);
  }

  /** Looks for the owners of files anew, because images change without a change of the overlays. */
  private presentFaults(): FarmOverlay['faults'] {
    const { farm, overlay } = this.current;
    return [...this.overlayFaults.filter(({ cause }) => cause.code !== 'overlay.owner'), ...ownerFaults(farm, overlay)];
  }

  onPublish(listener: (published: Published) => void): void {
    this.listeners.push(listener);
  }

  private nextOrder(): ReadingOrder {
    const { directory, builtinOverlay, accounts } = this.options;
    this.readAt = Date.now();
    return { directory, builtinOverlay, accounts, key: this.key, before: this.goodSources };
  }

  /** Logs the doubts and new faults of a reading, and returns the farm to publish. */
  private take({ farm, accountWarnings, warnings, files, map, faults, good, packed }: FarmReading): Published {
    const { programFiles, log } = this.options;
    for (const warning of accountWarnings) log('warn', 'users.doubtful', { warning });
    for (const { says, remedy } of doubtsOf(farm)) log('warn', 'config.doubtful', { warning: says, hint: remedy });
    for (const warning of warnings) log('warn', 'overlay.warning', { warning });
    for (const { line, message } of map.warnings) log('warn', 'map.doubtful', { file: map.file, line, message });
    // The farm is read again with every machine that is added: each fault is logged once.
    const known = new Set(this.overlayFaults.map(({ cause }) => cause.message));
    for (const { file, error, hint, kept, cause } of faults) if (!known.has(cause.message)) log('error', 'config.rejected', { file, error, hint, kept });
    this.overlayFaults = faults;
    this.goodSources = good;
    this.packed = packed;
    return { farm, overlay: [...files, ...programFiles], openmosixMap: map.text, ...indexFarm(farm) };
  }

  /** Reads the farm again and publishes it to all listeners. An error is logged, and the last farm that was right stays published. */
  async reload(): Promise<void> {
    const { log, readAgain = readFarm } = this.options;
    const before = this.current.farm;
    try {
      const reading = await readAgain(this.nextOrder());
      if (this.isClosed) return;
      this.current = this.take(reading);
    } catch (error) {
      const hint = error instanceof FarmError ? error.hint : undefined;
      log('error', 'config.rejected', { error: sentence(error), hint, kept: 'the last good configuration' });
      return;
    }
    if (bound(before) !== bound(this.current.farm)) {
      log('warn', 'config.restart', {
        reason: 'http_port, tls, tftp, nfs, batch, or interface or address of a network changed, or its dhcp: off',
        remedy: 'restart farm serve',
      });
    }
    log('info', 'config.loaded', { nodes: this.current.farm.nodes.length, overlayFiles: this.current.overlay.length });
    for (const listener of this.listeners) listener(this.current);
  }

  private reloadSoon(): void {
    clearTimeout(this.timer);
    this.timer = undefined;
    this.reloads.ask();
  }

  /** Reads the farm after a change that the watch of its files may not have noticed yet. */
  readNow(): Promise<void> {
    this.reloadSoon();
    return this.reloads.done;
  }

  /** Resolves when all changes that were noticed until now are published or rejected. */
  caughtUp(): Promise<void> {
    if (this.timer !== undefined) this.reloadSoon();
    return this.reloads.done;
  }

  /** Follows changes on disk until `close`. */
  watch(): void {
    const changed = (): void => {
      clearTimeout(this.timer);
      this.timer = setTimeout(() => this.reloadSoon(), settleTime);
    };
    // The directory is watched, not the file: editors and farm's commands replace farm.yaml by rename. If it is a symlink, they replace the file that it names.
    const config = join(this.directory, configFile);
    for (const path of new Set([config, realpathSync(config)])) this.follow(dirname(path), {}, (name) => (name === basename(path) ? changed() : undefined));
    const { accounts = accountsDirectory } = this.options;
    // The directory is watched here, too: useradd(8) and vipw(8) replace the files by rename.
    this.follow(accounts, {}, (name) => (this.current.farm.usersFromServer !== undefined && accountFiles.includes(name ?? '') ? changed() : undefined));
    const overlays = overlayDirectory(this.directory);
    mkdirSync(overlays, { recursive: true });
    this.follow(overlays, { recursive: true }, (name) => (name !== null && this.isOldLink(join(overlays, name)) ? undefined : changed()));
  }

  /**
   * Returns true if `path` is a symlink that the farm has read already. Node.js watches the file to which a symlink leads: with a unit that is masked by a link
   * to /dev/null, everything that any program throws away there would look like a change.
   */
  private isOldLink(path: string): boolean {
    const stat = lstatSync(path, { throwIfNoEntry: false });
    return stat?.isSymbolicLink() === true && stat.ctimeMs < this.readAt - tick;
  }

  private follow(directory: string, options: { recursive?: boolean }, changed: (name: string | null) => void): void {
    const unwatched = (error: unknown): void =>
      this.options.log('error', 'config.unwatched', { directory, error: sentence(error), remedy: 'restart farm serve' });
    try {
      const watcher = watch(directory, options, (_event, name) => changed(name));
      watcher.on('error', unwatched);
      this.watchers.push(watcher);
    } catch (error) {
      unwatched(error); // the directory may be entered, but not listed
    }
  }

  close(): void {
    this.isClosed = true;
    clearTimeout(this.timer);
    for (const watcher of this.watchers.splice(0)) watcher.close();
  }
}

/** The farm as it is served now, for parts of the server that follow its changes. */
export type FollowedFarm = Pick<LiveFarm, 'directory' | 'published' | 'onPublish'>;

/** Returns true if the server listens to DHCP on the network's card: for this network, or for networks behind its relays. */
export function hearsDhcp({ name, dhcp }: Network, networks: readonly Network[]): boolean {
  return dhcp !== 'off' || networks.some((other) => other.link.kind === 'relayed' && other.link.via === name && other.dhcp !== 'off');
}

/** Returns a text of all values that the server reads only at its start. The server has to be restarted if the text changes. */
function bound({ networks, httpPort, tls, tftp, nfs, batch }: Farm): string {
  const direct = networks.filter(({ link }) => link.kind === 'direct');
  return JSON.stringify([
    httpPort,
    tls ?? '',
    tftp,
    nfs,
    batch !== undefined,
    direct.map((network) => [network.link.interface, network.server, network.subnet.prefix, hearsDhcp(network, networks)]),
  ]);
}
