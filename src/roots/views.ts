// Resolves NFS mount paths to a node's root or a shared tree.
//
// Each NFS process has one `NodeViews`, which is what the NFS server knows about the farm. The server calls `mount` for
// a MOUNT request, and `view` for the file handle of every other call. Both know a node by its address.
//
// A view is a node's open root: its private store over one image version. It is opened at the node's first call, which
// need not be a MOUNT, since nodes keep their handles across a restart of the server. These events change it:
//
//   the node mounts /IMAGE/VERSION   a boot, unless the node runs: the view switches version, and settle-tree.ts runs
//   the farm is published            `renew` puts the new overlays under the private tree
//   its address, id or tags change   the view is closed, and the next call opens it again
//   a backup begins                  `hold` freezes the store's files
//   the tree is wiped or replaced    the view is abandoned without writing anything
//
// All of these are slow, so they run in the node's queue (tree-work.ts), one at a time. While that queue has work, the
// node's calls throw `NotReady` and wait. Other nodes are served meanwhile.

import { type FSWatcher, statfsSync, watch } from 'node:fs';
import { dirname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Ipv4 } from '../base/addresses.ts';
import type { Clock } from '../base/clock.ts';
import { diskOf } from '../base/disk/disk-queue.ts';
import { CallLoads, NotReady } from '../base/disk/waiting-call.ts';
import { errorMessage, FarmError } from '../base/errors.ts';
import { makeOwnedDirectory } from '../base/files/owner.ts';
import type { Log } from '../base/log.ts';
import { type DiskWait, runCooperatively } from '../base/steps.ts';
import { imagesDirectory, privateDirectory, stateDirectory } from '../config/directory.ts';
import type { Obstacle } from '../config/disks/obstacle.ts';
import { type Node, nfsdPaths, tagClient } from '../config/farm.ts';
import type { CallerChecks, Logins } from '../config/node-trust.ts';
import { findShared, firstSharedOwner, type SharedPath } from '../config/shared.ts';
import { mountable, trustOf } from '../config/trust.ts';
import { imageHistory } from '../image-store/image-history.ts';
import type { Images, ImageVersion } from '../image-store/images.ts';
import type { FollowedFarm, Published } from '../overlays/live.ts';
import { type EnforceOptions, enforceManagedFiles } from '../overlays/managed/managed-files.ts';
import { SshdWatch, sshdWatchIntervalMs } from '../overlays/managed/sshd-watch.ts';
import { acceptsSourcePort } from '../protocols/nfs/access.ts';
import type { ExportView, NfsExports, ServedTree } from '../protocols/nfs/exports.ts';
import type { Base } from '../vfs/base.ts';
import { FileCache } from '../vfs/file-cache.ts';
import { OpenFiles } from '../vfs/open-files.ts';
import { LayeredTree } from '../vfs/private/layered-tree.ts';
import { PrivateStore } from '../vfs/private/private-store.ts';
import { DiskSpace, type Quota } from '../vfs/private/quota.ts';
import type { TagClient } from '../vfs/tags/tags.ts';
import type { Space, Tree } from '../vfs/tree.ts';
import { holdJournals, isHeld } from './backup-hold.ts';
import {
  changeOpenTree,
  requireNode,
  type TreeOutcome,
  type TreeRequest,
  versionOfTree,
  withRefusal,
} from './end-conflicts.ts';
import { nodeQuotaObstacle, reserveObstacle, uncopiedObstacle } from './limit-obstacles.ts';
import { Preloads } from './preloads.ts';
import { removingPrivate } from './private-directories.ts';
import { ReplayQueue } from './replay-queue.ts';
import { followForget, forgetAtBoot, settleAtBoot } from './settle-tree.ts';
import { SharedTrees } from './shared-trees.ts';
import { TreeTaskQueue } from './tree-work.ts';

const holdPollIntervalMs = 1000;
/** Twice the time for which a node trusts its cache of a file (acregmax in nfs(5)). */
const cacheLifeMs = 120_000;

type Occasion = Pick<EnforceOptions, 'isBoot' | 'bootChange'>;

interface View {
  readonly node: Node;
  readonly version: ImageVersion;
  readonly store: PrivateStore;
  readonly tree: LayeredTree;
  /** Node properties used to resolve tagged names. */
  readonly client: TagClient;
}

export class NodeViews implements NfsExports {
  private readonly live: FollowedFarm;
  private readonly images: Images;
  private readonly clock: Clock;
  private readonly log: Log;
  private readonly imageFiles: OpenFiles;
  /** Shared by all private trees: per-tree caches would exhaust descriptors at a few hundred nodes. */
  private readonly privateFiles: OpenFiles;
  private readonly preloads: Preloads;
  private readonly boots = new CallLoads<void>();
  private readonly rootAnswers = new CallLoads<boolean>();
  private readonly repeats = new Map<string, NodeJS.Timeout>();
  private isClosed = false;
  private readonly fileCache = new FileCache();
  /** The disk that all private trees are on. */
  private readonly disk: DiskSpace;
  /** Open views by the node's name, which is also the name of its private tree. */
  private readonly open = new Map<string, View>();
  private readonly work = new TreeTaskQueue();
  private readonly replays = new ReplayQueue();
  readonly shared: SharedTrees;
  /** Returns a promise while the directory of the private trees is replaced, which holds up background work. */
  untilInPlace: () => Promise<void> | undefined = () => undefined;
  /** Asks `farm serve` to render the overlays again. */
  renderAgain: () => void = () => {};
  /** Tells `farm serve` that a node boots with an sshd that reads farm's file of keys. */
  onKeyReader: (node: string) => void = () => {};
  /** Asks `farm serve` whether the node with this address runs, so that its mounts are no boots. */
  hasRoot: (client: Ipv4) => Promise<boolean> = async () => false;
  private readonly sshdWatch: SshdWatch;
  private readonly sshdTimer = setInterval(() => this.watchSshd(), sshdWatchIntervalMs).unref();

  /** Missing image versions that were logged already, by node. */
  private readonly gone = new Map<string, ImageVersion>();
  /** The nodes whose last boot has failed with `private.uncopied`. */
  private readonly uncopied = new Set<string>();
  private readonly watcher: FSWatcher;
  private logins: Logins = new Map();
  /** Undefined if nodes may act as any user. */
  private callerChecks: CallerChecks | undefined;
  private holding: NodeJS.Timeout | undefined;

  constructor(live: FollowedFarm, images: Images, clock: Clock, log: Log) {
    this.live = live;
    this.log = log;
    this.images = images;
    this.clock = clock;
    this.sshdWatch = new SshdWatch(clock);
    this.shared = new SharedTrees(live.directory, clock, log, () => live.published.farm);
    this.disk = new DiskSpace(
      () => diskSpace(stateDirectory(live.directory)),
      clock,
      () => live.published.farm.reserve,
    );
    this.renewCallerChecks();
    live.onPublish((published) => this.republish(published));
    const top = dirname(privateDirectory(live.directory, 'n'));
    makeOwnedDirectory(top, 0o700);
    const disks = { images: diskOf(imagesDirectory(live.directory)), state: diskOf(top) };
    this.imageFiles = new OpenFiles(disks.images);
    this.privateFiles = new OpenFiles(disks.state);
    this.preloads = new Preloads(live.directory, images, disks);
    this.watcher = watch(
      top,
      { persistent: false },
      (_event, name) => name !== null && this.enqueue(name, () => this.checkStillOnDisk(name)),
    );
    this.watcher.on('error', (error) =>
      log('error', 'private.unwatched', { directory: top, error: errorMessage(error), remedy: 'restart farm serve' }),
    );
  }

  /**
   * Resolves a mount path. `/` is the root as last booted. `/debian-13/4f2a90cc1b7e` starts a boot of that version,
   * carrying private files over; a running node gets only the version that it runs, and nothing changes. `/home` is a
   * shared tree. Longer paths name subdirectories.
   */
  readonly mount = (client: Ipv4, path: string, port: number): ExportView | undefined => {
    const node = this.live.published.byAddress.get(client);
    if (node === undefined) return undefined;
    const [name = '', version = '', ...rest] = path.split('/').filter((part) => part !== '');
    const named = this.preloads.base(`${name}/${version}`) === undefined ? undefined : `${name}/${version}`;
    const { farm } = this.live.published;
    const common = named === undefined ? findShared(mountable(node.profile, farm), path) : undefined;
    // nfsd serves this path. The directory of that name in the node's root must not pass for it.
    if (named === undefined && common === undefined && findShared(node.profile.shared, path)) return undefined;
    // Check access first: opening the view could switch a running node's version.
    if (!acceptsSourcePort(common?.shared.access ?? node.profile.rootAccess, port)) return undefined;
    if (common !== undefined) {
      const { owner, access } = common.shared;
      // MOUNT checks no permissions, so a subdirectory would be a way past a closed home.
      if (this.callerChecks !== undefined && common.within !== '') return undefined;
      return { owner, tree: this.sharedTree(node, common.shared), access, within: common.within };
    }
    const within = named === undefined ? path : rest.join('/');
    return this.mountRoot(node, named, within);
  };

  /** `named` is the version in the mount's path, if it has one. */
  private mountRoot(node: Node, named: ImageVersion | undefined, within: string): ExportView | undefined {
    const isRunning = named !== undefined && this.rootAnswers.get(node.name, () => this.hasRoot(node.address));
    this.work.check(node.name);
    if (isRunning && named !== (this.lastVersion(node) ?? named)) return undefined;
    const wanted = named ?? this.lastVersion(node) ?? this.images.current(node.profile.image);
    const isBoot = named !== undefined && within === '' && !isRunning;
    const view = wanted === undefined ? undefined : this.opened(node, wanted, isBoot);
    if (view === undefined) return undefined;
    if (isBoot) this.boots.get(node.name, () => this.work.run(node.name, () => this.settleAtBoot(node)));
    if (this.callerChecks !== undefined && /[^/]/.test(within)) return undefined;
    return { owner: node.id, tree: view.tree, access: node.profile.rootAccess, within };
  }

  private async settleAtBoot(node: Node): Promise<void> {
    const view = this.open.get(node.name);
    if (view === undefined) return;
    this.uncopied.delete(node.name);
    const bootChange = await settleAtBoot({ ...view, farm: this.live.published.farm, node }, this.clock, this.log);
    await this.enforce(node.name, view.store, { isBoot: true, bootChange });
  }

  /** Does it again later, since until then the node can write back an old version from its cache. */
  private enforce(name: string, store: PrivateStore, first?: Occasion): Promise<void> {
    const enforce = async (occasion: Occasion = { isBoot: false }) => {
      const { farm, byName } = this.live.published;
      const node = byName.get(name);
      if (this.open.get(name)?.store !== store) return;
      if (node !== undefined) await followForget({ farm, node }, store).catch((error: unknown) => this.logError(error));
      const { renderAgain, onKeyReader } = this;
      await enforceManagedFiles(farm, store, this.clock, this.log, { ...occasion, renderAgain, onKeyReader });
    };
    clearTimeout(this.repeats.get(name));
    this.repeats.set(name, setTimeout(() => this.isClosed || this.enqueue(name, enforce), cacheLifeMs).unref());
    return enforce(first);
  }

  private watchSshd(): void {
    for (const [name, { store }] of this.open)
      this.sshdWatch.hasChanged(store).then(
        (hasChanged) => hasChanged && !this.isClosed && this.enqueue(name, () => this.enforce(name, store)),
        (error: unknown) => this.open.get(name)?.store === store && this.logError(error),
      );
  }

  readonly view = (owner: number, generation: number, client: Ipv4): ServedTree | undefined => {
    const node = this.live.published.byAddress.get(client);
    if (node === undefined) return undefined;
    if (owner >= firstSharedOwner) return this.sharedView(node, owner);
    if (node.id !== owner) return undefined;
    this.work.check(node.name);
    const version = this.lastVersion(node);
    const tree = version === undefined ? undefined : this.opened(node, version)?.tree;
    if (tree?.generation !== generation) return undefined;
    const access = node.profile.rootAccess;
    return { tree, access, checkCaller: this.callerChecks?.of(node.name, undefined, access) };
  };

  readonly paths = (client: Ipv4): readonly string[] => {
    const node = this.live.published.byAddress.get(client);
    if (node === undefined) return [];
    const paths = node.profile.shared.map(({ path }) => path);
    return ['/', ...paths.filter((path) => !nfsdPaths(this.live.published.farm).includes(path))];
  };

  /**
   * Returns the file handle owner of the shared tree that `client` mounts at `path`; undefined if it is not a shared
   * path.
   */
  sharedOwner(client: Ipv4, path: string): number | undefined {
    const node = this.live.published.byAddress.get(client);
    const [name = '', version = ''] = path.split('/').filter((part) => part !== '');
    const found = node && findShared(mountable(node.profile, this.live.published.farm), path);
    return found === undefined || this.images.base(`${name}/${version}`) !== undefined ? undefined : found.shared.owner;
  }

  /** Returns true if `path` names an image version. */
  isBootMount(path: string): boolean {
    return this.images.base(path.replace(/^\/|\/$/g, '')) !== undefined;
  }

  private sharedView(node: Node, owner: number): ServedTree | undefined {
    const shared = mountable(node.profile, this.live.published.farm).find((each) => each.owner === owner);
    if (shared === undefined) return undefined;
    const { path, access } = shared;
    const tree = this.sharedTree(node, shared);
    const checkCaller = this.callerChecks?.of(node.name, path, access);
    return { tree, access, checkCaller, requireInPlace: this.shared.placeCheck(path) };
  }

  openTree(name: string): Tree | undefined {
    return this.open.get(name)?.tree;
  }

  obstacles(): readonly Obstacle[] {
    const obstacles = [...this.shared.obstacles()];
    if (this.disk.isFull) obstacles.push(reserveObstacle('state', this.live.published.farm.reserve));
    for (const name of this.uncopied) if (this.live.published.byName.has(name)) obstacles.push(uncopiedObstacle(name));
    for (const [name, { tree }] of this.open) {
      const full = tree.fullQuota;
      if (full !== undefined) obstacles.push(nodeQuotaObstacle(name, full.part, full.limit));
    }
    return obstacles;
  }

  setLogins(logins: Logins): void {
    this.logins = logins;
    this.callerChecks?.setLogins(logins);
  }

  private renewCallerChecks(): void {
    const { farm } = this.live.published;
    this.callerChecks = trustOf(farm).callerChecks(farm, this.logins);
  }

  private sharedTree(node: Node, shared: SharedPath): Tree {
    this.abandonCallIfClosed();
    const client = () => tagClient(this.live.published.farm, node);
    return this.shared.view(shared, () => this.baseOf(node), client, node.address);
  }

  /** Returns the version that the node runs, or would run. */
  private baseOf(node: Node): Base | undefined {
    const version = this.bootedVersion(node) ?? this.images.current(node.profile.image);
    return version === undefined ? undefined : this.images.base(version);
  }

  private bootedVersion(node: Node): ImageVersion | undefined {
    return this.open.get(node.name)?.version ?? this.preloads.lastVersion(node.name);
  }

  /** Returns the version that the node booted; undefined if the version does not exist any more. */
  private lastVersion(node: Node): ImageVersion | undefined {
    const version = this.bootedVersion(node);
    if (version === undefined || this.preloads.base(version) !== undefined) return version;
    if (this.gone.get(node.name) !== version) {
      const hint = `restart ${node.name}, which then boots the current image and keeps its private files; or put images/${version} back`;
      this.log('error', 'private.version-gone', { node: node.name, version, remedy: hint });
    }
    this.gone.set(node.name, version);
    return undefined;
  }

  /** Returns the node's view of an image version. If not yet open, starts opening it and throws `NotReady`. */
  private opened(node: Node, version: ImageVersion, isBoot = false): View | undefined {
    this.abandonCallIfClosed();
    const known = this.open.get(node.name);
    if (known?.version === version) return known;
    const base = this.preloads.base(version);
    if (base === undefined) return undefined;
    const client = tagClient(this.live.published.farm, node);
    return this.work.open(node.name, async () => {
      if (known !== undefined) await this.release(known);
      const open = () => this.openView(node, version, base, client, true);
      // A boot corrects the files once the tree has been settled.
      await (isBoot ? this.openForBoot(node, client, open) : this.enforce(node.name, await open()));
    });
  }

  /** If the disk does not take the copies for an update, a node that forgets does that first, and so needs fewer. */
  private async openForBoot(node: Node, client: TagClient, open: () => Promise<PrivateStore>): Promise<void> {
    try {
      await open();
    } catch (error) {
      if (!(error instanceof FarmError && error.code === 'private.uncopied')) throw error;
      this.uncopied.add(node.name);
      const { farm } = this.live.published;
      const booted = versionOfTree({ farm, images: this.images, clock: this.clock }, node);
      const base = booted === undefined ? undefined : this.images.base(booted);
      if (node.profile.forget === undefined || base === undefined) throw error;
      const store = await this.openView(node, base.version, base, client, true);
      await forgetAtBoot({ farm, node }, store, this.clock, this.log);
      const view = this.open.get(node.name);
      if (view !== undefined) await view.store.save().finally(() => this.release(view));
      await open();
    }
  }

  /** A call that was waiting at shutdown must not open its tree again. Its client repeats it to the next server. */
  private abandonCallIfClosed(): void {
    if (this.isClosed) throw new NotReady(new Promise(() => {}));
  }

  /** Nodes' calls wait for their turn, but an administrator's command does not. */
  private async openView(
    node: Node,
    version: ImageVersion,
    base: Base,
    client: TagClient,
    isForCall = false,
  ): Promise<PrivateStore> {
    const { directory } = this.live;
    const replay = () => {
      // A shutdown does not wait for all the trees in the queue.
      if (isForCall) this.abandonCallIfClosed();
      const history = imageHistory(directory, this.images);
      return PrivateStore.opening(privateDirectory(directory, node.name), base, client, this.privateFiles, history);
    };
    const schedule = (wait: DiskWait) => this.privateFiles.disk.run('change', wait, { client: node.address, uid: 0 });
    const store = isForCall
      ? await this.replays.run(await this.preloads.journalBytes(node.name), replay, schedule)
      : await runCooperatively(replay(), schedule);
    await store.catchUp();
    if (isHeld(directory)) {
      store.hold();
      this.releaseAfterBackup();
    }
    // If the disk fails, the node can still read.
    await store.syncStart().catch((error: unknown) => this.logError(error));
    // Free content left by a crash; a full disk may need the space before any write succeeds.
    if (store.unused.hasFree) store.stable().catch((error: unknown) => this.logError(error));
    const quota = (): Quota => this.live.published.byName.get(node.name)?.profile.quota ?? node.profile.quota;
    const { imageFiles, fileCache, clock, disk } = this;
    const tree = new LayeredTree({ store, client, imageFiles, fileCache, clock, disk, quota });
    this.open.set(node.name, { node, version, store, tree, client });
    return store;
  }

  private republish(published: Published): void {
    this.renewCallerChecks();
    this.images.replaceOverlay(published.overlay);
    for (const name of new Set([...this.open.keys(), ...this.work.busy])) this.enqueue(name, () => this.renew(name));
    this.shared.keep(
      new Set(published.farm.profiles.flatMap((profile) => mountable(profile, published.farm).map(({ path }) => path))),
    );
  }

  /** Applies new overlays to a running node. Closes its view if it was removed or its address or id changed. */
  private async renew(name: string): Promise<void> {
    const view = this.open.get(name);
    if (view === undefined) return;
    const { farm, byName } = this.live.published;
    const node = byName.get(name);
    const base =
      node?.id === view.node.id && node.address === view.node.address ? this.images.base(view.version) : undefined;
    const isSame = node !== undefined && isDeepStrictEqual(tagClient(farm, node), view.client);
    // New groups or FQDN change tag resolution, so reopen the view. File handles stay valid.
    if (base === undefined || !isSame) return this.release(view);
    try {
      await view.store.exclusively(async () => {
        await runCooperatively(view.store.replacingBase(base));
        await view.store.catchUp();
      });
    } catch (error) {
      await this.release(view);
      throw error;
    }
    await this.enforce(name, view.store);
  }

  /** Closes a view; the next request reopens it. */
  private async release(view: View, how: 'close' | 'abandon' = 'close'): Promise<void> {
    this.open.delete(view.node.name);
    await view.store[how]().catch((error: unknown) =>
      this.log('error', 'private.close', { node: view.node.name, error: errorMessage(error) }),
    );
  }

  private enqueue(name: string, work: () => Promise<void>): void {
    const run = () => this.work.run(name, work);
    (this.untilInPlace()?.then(run) ?? run()).catch((error: unknown) => this.logError(error));
  }

  private logError(error: unknown): void {
    this.log('error', 'nfs.fault', { error: errorMessage(error) });
  }

  /** Freezes all private trees until the backup finishes, and holds the journals of `nodes`. */
  async hold(nodes: readonly string[]): Promise<void> {
    const holdTree = async (name: string) => {
      const store = this.open.get(name)?.store;
      const freeze = async () => {
        if (nodes.includes(name)) holdJournals(this.live.directory, [name]);
        store?.hold();
        this.releaseAfterBackup();
      };
      await (store === undefined ? freeze() : store.exclusively(freeze));
    };
    const names = new Set([...nodes, ...this.open.keys()]);
    await Promise.all([...names].map((name) => this.work.run(name, () => holdTree(name))));
  }

  /** Polls, because the backup may be killed. */
  private releaseAfterBackup(): void {
    this.holding ??= setInterval(() => {
      if (isHeld(this.live.directory)) return;
      clearInterval(this.holding);
      this.holding = undefined;
      for (const { store } of this.open.values()) store.unused.release();
    }, holdPollIntervalMs).unref();
  }

  /** Removes all files written by a node. Its handles to them become stale. */
  wipe(name: string): Promise<void> {
    return this.work.run(name, async () => {
      const view = this.open.get(name);
      if (view !== undefined) await this.release(view, 'abandon');
      await runCooperatively(removingPrivate(this.live.directory, name), (wait) =>
        this.privateFiles.disk.run('change', wait),
      );
      this.uncopied.delete(name);
      this.log('warn', 'private.wiped', { node: name, mounted: view !== undefined });
    });
  }

  /** Carries out `farm private revert` or `keep`, and opens the tree for it if necessary. */
  async changeTree(request: TreeRequest): Promise<TreeOutcome> {
    let outcome: TreeOutcome = { paths: [] };
    await this.work.run(request.node, async () => {
      const context = { farm: this.live.published.farm, images: this.images, clock: this.clock };
      outcome = await withRefusal(async () => {
        const node = requireNode(context.farm, request.node);
        const version = this.open.has(node.name) ? undefined : versionOfTree(context, node);
        const base = version === undefined ? undefined : this.images.base(version);
        const opened = base && (await this.openView(node, base.version, base, tagClient(context.farm, node)));
        if (opened !== undefined) await this.enforce(node.name, opened);
        const store = this.open.get(node.name)?.store;
        return store === undefined ? outcome : changeOpenTree(context, store, request);
      });
    });
    return outcome;
  }

  /** Abandons a view whose private tree was removed or replaced on disk and can no longer be saved. */
  private async checkStillOnDisk(name: string): Promise<void> {
    const view = this.open.get(name);
    if (view === undefined || view.store.isInPlace()) return;
    const hint = `restart ${name}, because its root was reset; next time, use: farm private wipe ${name}`;
    this.log('error', 'private.removed', { node: name, remedy: hint });
    await this.release(view, 'abandon');
  }

  async close(): Promise<void> {
    this.isClosed = true;
    this.watcher.close();
    clearInterval(this.sshdTimer);
    await this.work.finished();
    clearInterval(this.holding);
    for (const timer of this.repeats.values()) clearTimeout(timer);
    await this.imageFiles.close();
    await Promise.all([this.shared.close(), ...[...this.open.values()].map(({ store }) => store.close())]);
    this.open.clear();
  }
}

function diskSpace(directory: string): Space {
  const { blocks, bavail, bsize, files, ffree } = statfsSync(directory);
  return { totalBytes: blocks * bsize, freeBytes: bavail * bsize, totalObjects: files, freeObjects: ffree };
}
