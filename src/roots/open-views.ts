// Opens and closes the roots of the nodes that one NFS process serves.
//
// A view is a node's open root: its private store over one image version. It is opened at the node's first call, which
// need not be a MOUNT, since nodes keep their handles across a restart of the server. These events change it:
//
//   the node mounts /IMAGE/VERSION   a boot, unless the node runs: the view switches version, and settle-tree.ts runs
//   the farm is published            the new overlays are put under the private tree
//   its address, id or tags change   the view is closed, and the next call opens it again
//   a backup begins                  `holdForBackup` freezes the store's files
//   the tree is wiped or replaced    the view is abandoned without writing anything
//
// All of these are slow, so they run in the node's queue (tree-work.ts), one at a time. While that queue has work, the
// node's calls throw `NotReady` and wait. Other nodes are served meanwhile.

import { type FSWatcher, statfsSync, watch } from 'node:fs';
import { dirname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import type { Clock } from '../base/clock.ts';
import { diskOf } from '../base/disk/disk-queue.ts';
import { CallLoads, NotReady } from '../base/disk/waiting-call.ts';
import { errorMessage, FarmError } from '../base/errors.ts';
import { makeOwnedDirectory } from '../base/files/owner.ts';
import type { Log } from '../base/log.ts';
import { type DiskWait, runCooperatively } from '../base/steps.ts';
import { imagesDirectory, privateDirectory, stateDirectory } from '../config/directory.ts';
import type { Obstacle, Refusal } from '../config/disks/obstacle.ts';
import { type Farm, type Node, tagClient } from '../config/farm.ts';
import { imageHistory } from '../image-store/image-history.ts';
import type { Images, ImageVersion } from '../image-store/images.ts';
import type { FollowedFarm } from '../overlays/live.ts';
import type { Base } from '../vfs/base.ts';
import { FileCache } from '../vfs/file-cache.ts';
import { OpenFiles } from '../vfs/open-files.ts';
import { LayeredTree } from '../vfs/private/layered-tree.ts';
import { PrivateStore } from '../vfs/private/private-store.ts';
import { DiskSpace, type Quota } from '../vfs/private/quota.ts';
import type { TagClient } from '../vfs/tags/tags.ts';
import type { Space, Tree } from '../vfs/tree.ts';
import { holdJournals, isHeld } from './backup-hold.ts';
import { type CorrectionCalls, Corrections } from './corrections.ts';
import { nodeQuotaObstacle, reserveObstacle, uncopiedObstacle } from './limit-obstacles.ts';
import { Preloads } from './preloads.ts';
import { removingPrivate } from './private-directories.ts';
import { ReplayQueue } from './replay-queue.ts';
import { forgetAtBoot, settleAtBoot } from './settle-tree.ts';
import { versionOfTree } from './tree-version.ts';
import { TreeTaskQueue } from './tree-work.ts';

const holdPollIntervalMs = 1000;

interface View {
  readonly node: Node;
  readonly version: ImageVersion;
  readonly store: PrivateStore;
  readonly tree: LayeredTree;
  /** Node properties used to resolve tagged names. */
  readonly client: TagClient;
}

export interface TreeContext {
  readonly farm: Farm;
  readonly images: Images;
  readonly clock: Clock;
}

/** The calls from the trees to `farm serve`. */
export interface TreeCalls extends CorrectionCalls {
  /** Tells it that a node's boot has carried out a revert. */
  readonly onRevert: (node: string) => void;
}

export class OpenViews {
  private readonly live: FollowedFarm;
  private readonly images: Images;
  private readonly clock: Clock;
  private readonly log: Log;
  private readonly server: TreeCalls;
  private readonly imageFiles: OpenFiles;
  /** The open files of all private trees. A cache for each tree would exhaust descriptors at a few hundred nodes. */
  private readonly privateFiles: OpenFiles;
  private readonly preloads: Preloads;
  private readonly boots = new CallLoads<void>();
  private readonly fileCache = new FileCache();
  /** The disk that all private trees are on. */
  private readonly disk: DiskSpace;
  /** Open views by the node's name, which is also the name of its private tree. */
  private readonly open = new Map<string, View>();
  private readonly work = new TreeTaskQueue();
  private readonly replays = new ReplayQueue();
  private readonly corrections: Corrections;
  /** Missing image versions that were logged already, by node. */
  private readonly gone = new Map<string, ImageVersion>();
  /** The nodes whose last boot has failed with `private.uncopied`. */
  private readonly uncopied = new Set<string>();
  private readonly watcher: FSWatcher;
  private untilInPlace: () => Promise<void> | undefined = () => undefined;
  private holding: NodeJS.Timeout | undefined;
  private isClosed = false;

  constructor(live: FollowedFarm, images: Images, clock: Clock, log: Log, server: TreeCalls) {
    this.server = server;
    this.live = live;
    this.log = log;
    this.images = images;
    this.clock = clock;
    this.corrections = new Corrections({
      live,
      trees: this.open,
      enqueue: (name, work) => this.enqueue(name, work),
      logError: (error) => this.logError(error),
      server,
      clock,
      log,
    });
    this.disk = new DiskSpace(
      () => diskSpace(stateDirectory(live.directory)),
      clock,
      () => live.published.farm.reserve,
    );
    const top = dirname(privateDirectory(live.directory, 'n'));
    makeOwnedDirectory(top, 0o700);
    const disks = { images: diskOf(imagesDirectory(live.directory)), state: diskOf(top) };
    this.imageFiles = new OpenFiles(disks.images);
    this.privateFiles = new OpenFiles(disks.state);
    this.preloads = new Preloads(live.directory, images, disks);
    this.watcher = watch(
      top,
      { persistent: false },
      (_event, name) => name !== null && this.enqueue(name, () => this.abandonIfRemoved(name)),
    );
    this.watcher.on('error', (error) =>
      log('error', 'private.unwatched', { directory: top, error: errorMessage(error), remedy: 'restart farm serve' }),
    );
  }

  /** Returns true if the image version exists. Throws `NotReady` while it is being loaded. */
  hasVersion(version: ImageVersion): boolean {
    return this.preloads.base(version) !== undefined;
  }

  /** Throws `NotReady` while the node's queue has work, or the error with which its tree has failed to open. */
  requireIdle(node: Node): void {
    this.work.check(node.name);
  }

  /** Settles the tree of a node that boots. Throws `NotReady` until that is done. */
  settleOrWait(node: Node): void {
    this.boots.get(node.name, () => this.work.run(node.name, () => this.settleTree(node)));
  }

  private async settleTree(node: Node): Promise<void> {
    const view = this.open.get(node.name);
    if (view === undefined) return;
    this.uncopied.delete(node.name);
    const bootChange = await settleAtBoot({ ...view, farm: this.live.published.farm, node }, this.clock, this.log);
    if (bootChange?.action === 'revert' && bootChange.paths.length > 0) this.server.onRevert(node.name);
    await this.corrections.correctNowAndLater(node.name, view.store, { isBoot: true, bootChange });
  }

  openTree(name: string): Tree | undefined {
    return this.open.get(name)?.tree;
  }

  /** Returns the version that the node runs, or would run. */
  baseOf(node: Node): Base | undefined {
    const version = this.bootedVersion(node) ?? this.images.current(node.profile.image);
    return version === undefined ? undefined : this.images.base(version);
  }

  private bootedVersion(node: Node): ImageVersion | undefined {
    return this.open.get(node.name)?.version ?? this.preloads.lastVersion(node.name);
  }

  /** Returns the version that the node booted; undefined if the version does not exist any more. */
  lastVersion(node: Node): ImageVersion | undefined {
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
  viewOrWait(node: Node, version: ImageVersion, isBoot = false): View | undefined {
    this.abandonCallIfClosed();
    const known = this.open.get(node.name);
    if (known?.version === version) return known;
    const base = this.preloads.base(version);
    if (base === undefined) return undefined;
    const client = tagClient(this.live.published.farm, node);
    return this.work.open(node.name, async () => {
      if (known !== undefined) await this.closeView(known);
      const open = () => this.openView(node, version, base, client, true);
      // A boot corrects the files once the tree has been settled.
      await (isBoot
        ? this.openForBoot(node, client, open)
        : this.corrections.correctNowAndLater(node.name, await open()));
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
      const booted = versionOfTree(farm, this.images, node);
      const base = booted === undefined ? undefined : this.images.base(booted);
      if (node.profile.forget === undefined || base === undefined) throw error;
      const store = await this.openView(node, base.version, base, client, true);
      await forgetAtBoot({ farm, node }, store, this.clock, this.log);
      const view = this.open.get(node.name);
      if (view !== undefined) await view.store.save().finally(() => this.closeView(view));
      await open();
    }
  }

  /** A call that was waiting at shutdown must not open its tree again. Its client repeats it to the next server. */
  abandonCallIfClosed(): void {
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
      const history = imageHistory(this.images);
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

  /** Starts to put the published overlays under each open tree. */
  followPublishedFarm(): void {
    for (const name of new Set([...this.open.keys(), ...this.work.busy]))
      this.enqueue(name, () => this.replaceBase(name));
  }

  /** Applies new overlays to a running node. Closes its view if it was removed or its address or id changed. */
  private async replaceBase(name: string): Promise<void> {
    const view = this.open.get(name);
    if (view === undefined) return;
    const { farm, byName } = this.live.published;
    const node = byName.get(name);
    const base =
      node?.id === view.node.id && node.address === view.node.address ? this.images.base(view.version) : undefined;
    const isSame = node !== undefined && isDeepStrictEqual(tagClient(farm, node), view.client);
    // New groups or FQDN change tag resolution, so reopen the view. File handles stay valid.
    if (base === undefined || !isSame) return this.closeView(view);
    try {
      await view.store.exclusively(async () => {
        await runCooperatively(view.store.replacingBase(base));
        await view.store.catchUp();
      });
    } catch (error) {
      await this.closeView(view);
      throw error;
    }
    await this.corrections.correctNowAndLater(name, view.store);
  }

  /** Closes a view; the next request reopens it. */
  private async closeView(view: View, how: 'close' | 'abandon' = 'close'): Promise<void> {
    this.open.delete(view.node.name);
    await view.store[how]().catch((error: unknown) =>
      this.log('error', 'private.close', { node: view.node.name, error: errorMessage(error) }),
    );
  }

  /** `untilInPlace` returns a promise while the directory of the private trees is replaced. */
  delayBackgroundWork(untilInPlace: () => Promise<void> | undefined): void {
    this.untilInPlace = untilInPlace;
  }

  private enqueue(name: string, work: () => Promise<void>): void {
    const run = () => this.work.run(name, work);
    (this.untilInPlace()?.then(run) ?? run()).catch((error: unknown) => this.logError(error));
  }

  private logError(error: unknown): void {
    this.log('error', 'nfs.fault', { error: errorMessage(error) });
  }

  /** Freezes all private trees until the backup finishes, and holds the journals of `nodes`. */
  async holdForBackup(nodes: readonly string[]): Promise<void> {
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

  /** Ends the hold once the backup has ended. It polls, because the backup may be killed. */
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
      if (view !== undefined) await this.closeView(view, 'abandon');
      await runCooperatively(removingPrivate(this.live.directory, name), (wait) =>
        this.privateFiles.disk.run('change', wait),
      );
      this.uncopied.delete(name);
      this.log('warn', 'private.wiped', { node: name, mounted: view !== undefined });
    });
  }

  /** Runs a command's `work` in the node's queue, and opens its tree for that. Without a tree, `store` is undefined. */
  async withStore<Result>(
    name: string,
    work: (store: PrivateStore | undefined, context: TreeContext) => Promise<Result>,
  ): Promise<Result> {
    const { promise, resolve, reject } = Promise.withResolvers<Result>();
    const run = async () => {
      const { images, clock } = this;
      const { farm, byName } = this.live.published;
      const node = byName.get(name);
      if (node !== undefined && !this.open.has(name)) {
        const version = versionOfTree(farm, images, node);
        const base = version === undefined ? undefined : images.base(version);
        if (base !== undefined)
          await this.corrections.correctNowAndLater(
            name,
            await this.openView(node, base.version, base, tagClient(farm, node)),
          );
      }
      return work(this.open.get(name)?.store, { farm, images, clock });
    };
    void this.work.run(name, () => run().then(resolve, reject));
    return promise;
  }

  /** Abandons a view whose private tree was removed or replaced on disk and can no longer be saved. */
  private async abandonIfRemoved(name: string): Promise<void> {
    const view = this.open.get(name);
    if (view === undefined || view.store.isInPlace()) return;
    const hint = `restart ${name}, because its root was reset; next time, use: farm private wipe ${name}`;
    this.log('error', 'private.removed', { node: name, remedy: hint });
    await this.closeView(view, 'abandon');
  }

  obstacles(): readonly Obstacle[] {
    const obstacles: Obstacle[] = [];
    const bytes = this.disk.lackingBytes;
    if (bytes !== undefined)
      obstacles.push({ ...reserveObstacle('state', this.live.published.farm.reserve), refusal: { bytes } });
    for (const name of this.uncopied) if (this.live.published.byName.has(name)) obstacles.push(uncopiedObstacle(name));
    for (const [name, { node, tree }] of this.open) {
      const full = tree.fullQuota;
      if (full === undefined) continue;
      const refusal = { bytes: full.refusedBytes, nodeId: node.id };
      obstacles.push({ ...nodeQuotaObstacle(name, full.part, full.limit), refusal });
    }
    return obstacles;
  }

  /** Lets a node's quota, or else the disk's reserve, judge a refusal of an earlier process. It opens the node's tree. */
  async recallRefusal(name: string | undefined, { bytes }: Refusal): Promise<void> {
    if (name === undefined) return this.disk.recallRefusal(bytes);
    await this.untilInPlace();
    if (!this.isClosed) await this.withStore(name, async () => this.open.get(name)?.tree.recallRefusal(bytes));
  }

  /** Ends all work on the trees, which stay open until `close`. */
  async finishWork(): Promise<void> {
    this.isClosed = true;
    this.watcher.close();
    this.corrections.stop();
    await this.work.finished();
    clearInterval(this.holding);
    await this.imageFiles.close();
  }

  /** Call `finishWork` first. */
  async close(): Promise<void> {
    await Promise.all(this.open.values().map(({ store }) => store.close()));
    this.open.clear();
  }
}

function diskSpace(directory: string): Space {
  const { blocks, bavail, bsize, files, ffree } = statfsSync(directory);
  return { totalBytes: blocks * bsize, freeBytes: bavail * bsize, totalObjects: files, freeObjects: ffree };
}
