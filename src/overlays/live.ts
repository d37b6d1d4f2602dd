// Reloads farm.yaml and the overlays on change, and publishes the farm if it is valid.
//
// `LiveFarm.published` is the server's only source of configuration. It is one immutable snapshot: the farm, its
// indexes, and all rendered overlay files. Code either reads it for each request, or subscribes with `onPublish`. A
// reader never sees half an edit, because a reload replaces the snapshot as a whole:
//
//   farm.yaml, overlays/ or the server's accounts change
//     -> wait 100 ms for the rest of the editor's save
//     -> read and render everything (reading.ts); the server does that in a worker process, which renders only the
//        accounts that have changed, and sends only the accounts and files that have (host/workers/farm-reader.ts)
//     -> `correct` may edit farm.yaml, which is then read again (nodes/machines/address-follower.ts)
//     -> replace the snapshot, and call the listeners
//
// The watchers' reloads never overlap: changes during one cause one more. `caughtUp` waits for them.
//
// A bad edit must not stop a running room, so errors have two levels:
// - An invalid farm.yaml is rejected as a whole. The last snapshot stays, and `rejection` says why.
// - A broken overlay file falls back to its last good version, or is left out. The rest is published, and `faults`
//   lists it.
//
// Three kinds of setting do not follow an edit at once. Those of `startupValues` are published, but need a restart. The
// trust policy stays until `applyTrust`, also through a restart. An edit that moves a shared path to or from nfsd is
// rejected.

import { type FSWatcher, lstatSync, mkdirSync, realpathSync, watch } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { SharedRun } from '../base/disk/shared-run.ts';
import { errorMessage, FarmError } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { configFile, overlayDirectory } from '../config/directory.ts';
import type { AccountReuse } from '../config/edit/history/reuses.ts';
import { readKey } from '../config/edit/key-file.ts';
import { type Farm, type Network, nfsdPaths } from '../config/farm.ts';
import { featureSettings } from '../config/features.ts';
import { indexFarm, type Registry } from '../config/registry.ts';
import { recordTrust, trustInForce } from '../config/trust-in-force.ts';
import { accountFiles, accountsDirectory } from '../config/users/server-account-files.ts';
import { configWarnings } from '../config/warnings.ts';
import type { OverlaySource } from '../templating/render.ts';
import type { OverlayFile } from '../vfs/graft.ts';
import { isSameList } from './farm-changes.ts';
import { type FarmOverlay, type OverlayProblem, ownerProblems } from './farm-overlay.ts';
import { type FarmReading, type FarmReadRequest, readFarm } from './reading.ts';
import type { Rejection } from './rejection.ts';
import { unresolvedMounts } from './unresolved-mounts.ts';

/** A consistent snapshot of the farm and everything derived from it. */
export interface Published extends Registry {
  readonly farm: Farm;
  readonly overlay: readonly OverlayFile[];
  readonly openmosixMap: string;
}

export interface LiveFarmOptions {
  readonly directory: string;
  /** The directories of the built-in overlay: `templates/root`, and the features' templates. */
  readonly builtinOverlays: readonly string[];
  /** Files that come with the program rather than from a template directory, such as the agent. */
  readonly programFiles: readonly OverlayFile[];
  readonly log: Log;
  /** Directory of passwd, group and shadow for `users_from_server`. */
  readonly accounts?: string;
  /** True for the server, which keeps the history of accounts and the trust policy in force. */
  readonly keepsHistory?: boolean;
  /** The policy in force, if a full disk has kept it from being recorded. */
  readonly unrecordedTrust?: string | undefined;
  /** Reloads the farm; the server uses a worker process. */
  readonly readAgain?: (request: FarmReadRequest) => Promise<FarmReading>;
}

/** An editor's save is a burst of writes, renames and timestamp changes. */
const debounceMs = 100;

/** File timestamps lag the clock by up to a kernel tick. */
const timestampSlackMs = 20;

export class LiveFarm {
  readonly directory: string;
  readonly key: Buffer;
  /** The trust policy of farm.yaml. The published farm keeps its own until `applyTrust`. */
  trustInFile: string | undefined;
  /** Why the last reload failed, if it did. The published farm is then older than farm.yaml. */
  rejection: Rejection | undefined;
  /** The users and groups that the published farm lacks, because they would get the files of former ones. */
  reuses: readonly AccountReuse[] = [];
  private trust: string | undefined;
  private readonly options: LiveFarmOptions;
  private current: Published;
  /** The published overlay. It stays the same list while its files do, so what is derived from it stays valid. */
  private overlay: readonly OverlayFile[] = [];
  private overlayProblems: FarmOverlay['faults'] = [];
  /** The last good version of each overlay file, by its path. */
  private goodSources: ReadonlyMap<string, OverlaySource> = new Map();
  /** The nodes that the published overlay keeps root's keys in its home for, and that have not booted since. */
  private homeKeyNodes = new Set<string>();
  private readonly watchers: FSWatcher[] = [];
  private readonly listeners: ((published: Published) => void)[] = [];
  private correct: ((farm: Farm) => Promise<boolean>) | undefined;
  private timer: NodeJS.Timeout | undefined;
  /** When the farm was last read, in milliseconds since the epoch. */
  private readAt = 0;
  private readonly reloads = new SharedRun(() => this.reload());
  /** Whether nfsd serves it, for each shared path that was ever published. */
  private readonly isByNfsd = new Map<string, boolean>();
  private isClosed = false;

  /** Throws `FarmError` if farm.yaml is invalid. Overlay errors go to `faults`. */
  constructor(options: LiveFarmOptions) {
    this.options = options;
    this.directory = options.directory;
    this.key = readKey(options.directory);
    if (options.keepsHistory === true) this.trust = options.unrecordedTrust ?? trustInForce(options.directory);
    this.current = this.applyReading(readFarm(this.nextRequest()));
    if (options.unrecordedTrust === undefined) this.keepTrust();
    this.keepServers(this.current.farm);
  }

  /** The last valid farm. */
  get published(): Published {
    return this.current;
  }

  get isRejected(): boolean {
    return this.rejection !== undefined;
  }

  /** Overlay files that are unusable for some or all nodes. */
  get faults(): readonly OverlayProblem[] {
    return this.currentProblems().map(({ cause: _, ...problem }) => problem);
  }

  /** Throws the first overlay error, for commands that need every file. */
  assertOverlaysValid(): void {
    const [problem] = this.currentProblems();
    if (problem === undefined) return;
    const { cause: error, hint } = problem;
    throw new FarmError(error.code, error.message, hint);
  }

  /** Rechecks file owners, since images change independently of overlays. */
  private currentProblems(): FarmOverlay['faults'] {
    const { farm, overlay } = this.current;
    return [
      ...this.overlayProblems.filter(({ cause }) => cause.code !== 'overlay.owner'),
      ...ownerProblems(farm, overlay),
    ];
  }

  onPublish(listener: (published: Published) => void): void {
    this.listeners.push(listener);
  }

  /** `correct` sees each reloaded farm before it is published. It returns true if it has changed farm.yaml. */
  onRead(correct: (farm: Farm) => Promise<boolean>): void {
    this.correct = correct;
  }

  private nextRequest(): FarmReadRequest {
    this.readAt = Date.now();
    return this.request;
  }

  /** The request that would read the farm now. */
  get request(): FarmReadRequest {
    const { directory, builtinOverlays, accounts, keepsHistory } = this.options;
    return {
      directory,
      builtinOverlays,
      accounts,
      keepsHistory,
      key: this.key,
      trust: this.trust,
      before: this.goodSources,
    };
  }

  /** Throws `config.switch` if a shared path would change its server. Its old one may still have files open. */
  private keepServers(farm: Farm): void {
    const paths = new Set(farm.profiles.flatMap(({ shared }) => shared.map(({ path }) => path)));
    const servers = [...paths].map((path) => [path, nfsdPaths(farm).includes(path)] as const);
    const [switched] = servers.find(([path, isByNfsd]) => this.isByNfsd.get(path) === !isByNfsd) ?? [];
    if (switched !== undefined)
      throw new FarmError(
        'config.switch',
        `${switched} changes its server only with farm unit --install`,
        'switch the nodes off, and run: farm unit --install',
      );
    for (const [path, isByNfsd] of servers) this.isByNfsd.set(path, isByNfsd);
  }

  /** Logs warnings and new errors, and returns the farm to publish. */
  private applyReading(reading: FarmReading): Published {
    const { farm, accountWarnings, warnings, files, map, faults, good } = reading;
    const { programFiles, log } = this.options;
    for (const warning of accountWarnings) log('warn', 'users.doubtful', { warning });
    for (const warning of reading.historyWarnings) log('warn', 'users.history', { warning });
    for (const { message, hint } of [...configWarnings(farm), ...unresolvedMounts(farm, () => files)])
      log('warn', 'config.doubtful', { warning: message, hint });
    for (const warning of warnings) log('warn', 'overlay.warning', { warning });
    for (const { line, message } of map.warnings) log('warn', 'map.doubtful', { file: map.file, line, message });
    // Log each error once: every added machine causes a reload.
    const known = new Set(this.overlayProblems.map(({ cause }) => cause.message));
    for (const { file, error, hint, kept, cause } of faults)
      if (!known.has(cause.message)) log('error', 'config.rejected', { file, error, hint, kept });
    this.overlayProblems = faults;
    this.goodSources = good;
    this.homeKeyNodes = new Set(reading.homeKeyNodes);
    this.reuses = reading.reuses;
    this.trustInFile = reading.trustInFile;
    const overlay = [...files, ...programFiles];
    if (!isSameList(overlay, this.overlay)) this.overlay = overlay;
    return { farm, overlay: this.overlay, openmosixMap: map.text, ...indexFarm(farm) };
  }

  /** Reloads and notifies listeners. On error, logs it and keeps the last valid farm. */
  async reload(): Promise<void> {
    const { log, readAgain = readFarm } = this.options;
    const before = this.current.farm;
    try {
      let reading = await readAgain(this.nextRequest());
      if ((await this.correct?.(reading.farm)) === true) reading = await readAgain(this.nextRequest());
      if (this.isClosed) return;
      if (this.options.keepsHistory === true) this.keepServers(reading.farm);
      this.current = this.applyReading(reading);
      this.rejection = undefined;
    } catch (error) {
      const hint = error instanceof FarmError ? error.hint : undefined;
      this.rejection = { reason: errorMessage(error), hint };
      log('error', 'config.rejected', { error: errorMessage(error), hint, kept: 'the last good configuration' });
      return;
    }
    const was = startupValues(before);
    const is = startupValues(this.current.farm);
    const changed = Object.keys(is).filter((key) => JSON.stringify(was[key]) !== JSON.stringify(is[key]));
    if (changed.length > 0) {
      log('warn', 'config.restart', {
        reason: `the server reads these settings only when it starts: ${changed.join(', ')}`,
        remedy: 'restart farm serve',
      });
    }
    log('info', 'config.loaded', { nodes: this.current.farm.nodes.length, overlayFiles: this.current.overlay.length });
    for (const listener of this.listeners) listener(this.current);
  }

  private reloadSoon(): void {
    clearTimeout(this.timer);
    this.timer = undefined;
    this.reloads.schedule();
  }

  /** Reloads without waiting for the file watcher. */
  readNow(): Promise<void> {
    this.reloadSoon();
    return this.reloads.done;
  }

  /** Notes that a node has booted with farm's file of root's keys. After the last one, the keys leave root's home. */
  async noteKeyReader(node: string): Promise<void> {
    // A reload that is under way may have missed this boot.
    await this.caughtUp();
    if (this.homeKeyNodes.delete(node) && this.homeKeyNodes.size === 0) await this.readNow();
  }

  /** Publishes the farm with this trust policy, unless farm.yaml is invalid. */
  async applyTrust(trust: string): Promise<void> {
    this.trust = trust;
    await this.readNow();
    this.keepTrust();
  }

  /** Makes the published policy that of later readings, and of the next server. */
  private keepTrust(): void {
    this.trust = this.current.farm.trust;
    if (this.options.keepsHistory === true) recordTrust(this.directory, this.trust);
  }

  /**
   * Publishes the farm with these paths for nfsd, and rejects farm.yaml until it has them too. Call it before NFS
   * starts. Throws `FarmError` if farm.yaml has become invalid.
   */
  async keepNfsdPaths(paths: readonly string[]): Promise<void> {
    const { readAgain = readFarm } = this.options;
    this.current = this.applyReading(await readAgain({ ...this.nextRequest(), nfsdPaths: paths }));
    // A rejected file cannot change the policy either.
    this.trustInFile = this.current.farm.trust;
    this.isByNfsd.clear();
    this.keepServers(this.current.farm);
    for (const listener of this.listeners) listener(this.current);
    await this.readNow();
  }

  /** Resolves once all changes detected so far are published or rejected. */
  caughtUp(): Promise<void> {
    if (this.timer !== undefined) this.reloadSoon();
    return this.reloads.done;
  }

  /** Follows changes on disk until `close`. */
  watch(): void {
    const changed = (): void => {
      clearTimeout(this.timer);
      this.timer = setTimeout(() => this.reloadSoon(), debounceMs);
    };
    // Watch directories: farm.yaml, or its symlink target, is replaced by rename.
    const config = join(this.directory, configFile);
    for (const path of new Set([config, realpathSync(config)]))
      this.follow(dirname(path), {}, (name) => (name === basename(path) ? changed() : undefined));
    const { accounts = accountsDirectory } = this.options;
    // Watch the directory here too, since useradd(8) and vipw(8) replace files by rename.
    this.follow(accounts, {}, (name) =>
      this.current.farm.usersFromServer !== undefined && accountFiles.includes(name ?? '') ? changed() : undefined,
    );
    const overlays = overlayDirectory(this.directory);
    mkdirSync(overlays, { recursive: true });
    this.follow(overlays, { recursive: true }, (name) =>
      name !== null && this.isOldLink(join(overlays, name)) ? undefined : changed(),
    );
  }

  /**
   * Detects an already loaded symlink. Node.js watches link targets, so with a masked unit every write to /dev/null
   * would look like a change.
   */
  private isOldLink(path: string): boolean {
    const stat = lstatSync(path, { throwIfNoEntry: false });
    return stat?.isSymbolicLink() === true && stat.ctimeMs < this.readAt - timestampSlackMs;
  }

  private follow(directory: string, options: { recursive?: boolean }, changed: (name: string | null) => void): void {
    const unwatched = (error: unknown): void =>
      this.options.log('error', 'config.unwatched', {
        directory,
        error: errorMessage(error),
        remedy: 'restart farm serve',
      });
    try {
      const watcher = watch(directory, options, (_event, name) => changed(name));
      watcher.on('error', unwatched);
      this.watchers.push(watcher);
    } catch (error) {
      unwatched(error); // the directory may be searchable but not readable
    }
  }

  close(): void {
    this.isClosed = true;
    clearTimeout(this.timer);
    for (const watcher of this.watchers.splice(0)) watcher.close();
  }
}

/** The live farm, for server components that react to its changes. */
export type FollowedFarm = Pick<LiveFarm, 'directory' | 'published' | 'onPublish'>;

/** Returns true if DHCP is served on the network's NIC, directly or for relayed networks. */
export function listensForDhcp({ name, dhcp }: Network, networks: readonly Network[]): boolean {
  return (
    dhcp !== 'off' ||
    networks.some((other) => other.link.kind === 'relayed' && other.link.via === name && other.dhcp !== 'off')
  );
}

/** Returns the settings that require a restart when changed, by the name that the log gives them. */
function startupValues(farm: Farm): Readonly<Record<string, unknown>> {
  const { networks, startupSettings } = farm;
  const direct = networks.filter(({ link }) => link.kind === 'direct');
  const core = {
    ...startupSettings,
    "a network's interface, address or dhcp": direct.map((network) => [
      network.link.interface,
      network.server,
      network.subnet.prefix,
      listensForDhcp(network, networks),
    ]),
  };
  return Object.assign(core, ...featureSettings().map((feature) => feature.startupValues?.(farm)));
}
