// Opens shared path trees (`shared/<path>`) on first access.

import { existsSync } from 'node:fs';
import type { Ipv4 } from '../base/addresses.ts';
import type { Clock } from '../base/clock.ts';
import { statAsync } from '../base/disk/async-fs.ts';
import { diskOf } from '../base/disk/disk-queue.ts';
import { errorMessage, FarmError } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { runCooperatively } from '../base/steps.ts';
import { sharedDirectory, sharedStateDirectory } from '../config/directory.ts';
import { bareMountPoints, diskHolding, missingDisks, requireOwnDisks } from '../config/disks/missing.ts';
import type { Obstacle, Refusal } from '../config/disks/obstacle.ts';
import { identityAt } from '../config/disks/records.ts';
import { HeldDirectory } from '../config/disks/replaced/held-directory.ts';
import { OutdatedError } from '../config/disks/replaced/outdated.ts';
import { type Farm, nfsdPaths } from '../config/farm.ts';
import { asyncPaths, type SharedPath } from '../config/shared.ts';
import type { ServedTree } from '../protocols/nfs/exports.ts';
import type { Base } from '../vfs/base.ts';
import type { DiskTree } from '../vfs/disk/disk-tree.ts';
import type { Identity } from '../vfs/disk/object.ts';
import { openingDiskTree } from '../vfs/disk/open-disk-tree.ts';
import { renumber } from '../vfs/disk/renumber.ts';
import { taggedDiskTree } from '../vfs/disk/tagged-disk-tree.ts';
import type { TagClient } from '../vfs/tags/tags.ts';
import { type Tree, TreeError } from '../vfs/tree.ts';
import { AsyncPaths } from './async-paths.ts';
import { reserveObstacle, userQuotaObstacle } from './limit-obstacles.ts';
import { makeShared } from './shared-origin.ts';
import { replacedError, SharedPlace } from './shared-place.ts';
import { TreeTaskQueue } from './tree-work.ts';
import { userQuotas } from './user-quotas.ts';

/** The settings of a farm that decide what nodes may write to shared paths, and when it is synced. */
type Settings = Pick<Farm, 'reserve' | 'users' | 'userQuota' | 'profiles' | 'nfs'>;

/** A path that could not be opened. The error was logged already. */
interface Failure {
  readonly obstacle: Obstacle;
  readonly retry: NodeJS.Timeout;
}

/** Without a node's call, the report of a failure would outlast its cause. */
const retryIntervalMs = 5000;

export class SharedTrees {
  /** The farm's `state`, which has the trees' journals. Changes wait while it is replaced. */
  state: HeldDirectory | undefined;
  private readonly farm: string;
  private readonly clock: Clock;
  private readonly log: Log;
  private readonly current: () => Settings;
  /** Quotas are cached, since every write checks them. */
  private known: { readonly farm: Settings; readonly quotas: ReadonlyMap<number, number> } | undefined;
  private readonly open = new Map<string, DiskTree>();
  private readonly work = new TreeTaskQueue();
  /** Views of trees with tagged names, by client and path. */
  private readonly tagged = new Map<string, Tree>();
  /** Has the open paths, and those whose tree was closed because its disk has failed. */
  private readonly places = new Map<string, SharedPlace>();
  private readonly failed = new Map<string, Failure>();
  private readonly async: AsyncPaths;

  constructor(farmDirectory: string, clock: Clock, log: Log, current: () => Settings) {
    this.farm = farmDirectory;
    this.clock = clock;
    this.log = log;
    this.current = current;
    this.async = new AsyncPaths(
      () => current().profiles,
      () => clock.now(),
      log,
    );
  }

  /**
   * Returns the tree of a shared path as `client` sees it. `image` is called only if the path has no directory yet.
   * Throws `NotReady` while the tree is being opened, and `TreeError` IO if that failed.
   */
  view({ path, tags }: SharedPath, image: () => Base | undefined, client: () => TagClient, address: Ipv4): Tree {
    this.work.check(path);
    if (!this.open.has(path) && (this.places.has(path) || !this.isStateInPlace())) throw replacedError(path);
    const tree = this.open.get(path) ?? this.work.open(path, () => this.openTree(path, image));
    if (!tags) return tree;
    const key = `${address} ${path}`;
    const view = this.tagged.get(key) ?? taggedDiskTree(tree, client());
    this.tagged.set(key, view);
    return view;
  }

  /** Syncs what a killed server has left in the paths with `async`, which no node may open soon. Never rejects. */
  async syncLeftovers(): Promise<void> {
    const farm = this.current();
    const paths = asyncPaths(farm.profiles).filter((path) => !nfsdPaths(farm).includes(path));
    await Promise.all(paths.map((path) => this.async.sync(path, sharedDirectory(this.farm, path))));
  }

  /** Returns the check for changes of the tree that `view` has returned. */
  placeCheck(path: string): ServedTree['requireInPlace'] {
    if (this.isStateInPlace()) return this.places.get(path)?.requireInPlace;
    return () => {
      throw replacedError('state');
    };
  }

  private isStateInPlace(): boolean {
    return this.state?.replacement === undefined;
  }

  get isAnyReplaced(): boolean {
    return this.places.values().some(({ isReplaced }) => isReplaced);
  }

  /** Opens a path's tree. Consecutive failures are logged only once. */
  private async openTree(path: string, image: () => Base | undefined): Promise<void> {
    try {
      const { tree, directory } = await this.opened(path, image);
      this.open.set(path, tree);
      this.places.set(path, this.newPlace(path, tree, directory));
      await tree.stable(); // a journal still marked clean after a power failure would reuse object numbers
      this.forgetFailure(path);
    } catch (error) {
      this.noteFailure(path, image, error);
      if (error instanceof OutdatedError) throw replacedError(path);
      throw new TreeError('IO', errorMessage(error), error);
    }
  }

  private noteFailure(path: string, image: () => Base | undefined, cause: unknown): void {
    const error = errorMessage(cause);
    const hint =
      (cause instanceof FarmError ? cause.hint : undefined) ??
      'nodes get errors for this path until it can be opened; each request tries again';
    if (!this.failed.has(path)) this.log('error', 'shared.failed', { path, error, hint });
    this.forgetFailure(path);
    const reopen = async (): Promise<void> => {
      if (this.open.has(path)) this.forgetFailure(path);
      else if (this.failed.has(path)) await this.openTree(path, image);
    };
    // A new failure is noted like this one.
    const retry = setTimeout(() => void Promise.allSettled([this.work.run(path, reopen)]), retryIntervalMs).unref();
    const message = `nodes cannot use ${path}: ${error}`;
    const anonymous = cause instanceof OutdatedError ? { message, hint: cause.anonymousHint } : undefined;
    this.failed.set(path, { retry, obstacle: { check: 'disks', message, hint, anonymous } });
  }

  private forgetFailure(path: string): void {
    clearTimeout(this.failed.get(path)?.retry);
    this.failed.delete(path);
  }

  private newPlace(path: string, tree: DiskTree, directory: HeldDirectory): SharedPlace {
    const release = () => this.work.run(path, () => this.closeReplaced(path));
    const adopt = async (identities: ReadonlyMap<Identity, Identity>): Promise<boolean> => {
      const missing = missingDisks(this.farm, [sharedDirectory('', path)]);
      if (this.state?.isInPlaceNow() === false || diskHolding(missing, directory.path) !== undefined) return false;
      await this.work.run(path, () => this.moveTree(path, tree, identities));
      return true;
    };
    return new SharedPlace({ farm: this.farm, directory, tree, release, adopt, log: this.log });
  }

  /** Opens the directory that has replaced the tree's. Each object's handle then leads to its copy. */
  private async moveTree(path: string, former: DiskTree, identities: ReadonlyMap<Identity, Identity>): Promise<void> {
    const place = this.places.get(path);
    if (place === undefined) return;
    await this.closeReplaced(path);
    const root = identityAt(sharedDirectory(this.farm, path));
    const formerRoot = former.identity(former.root);
    if (root !== formerRoot) {
      const get = (identity: Identity) => (identity === formerRoot ? root : (identities.get(identity) ?? identity));
      await renumber(sharedStateDirectory(this.farm, path), { get });
    }
    this.places.delete(path);
    void place.close().catch((error: unknown) => this.logCloseError(path, error));
    // Another write verifier makes clients send again what they have not committed.
    const queue = diskOf(sharedDirectory(this.farm, path));
    queue.losses = Math.max(queue.losses, former.queue.losses) + 1;
    // A failure is noted, and each call tries again.
    await Promise.allSettled([this.openTree(path, () => undefined)]);
  }

  /** A disk that has failed cannot be synced. */
  private async closeReplaced(path: string): Promise<void> {
    const tree = this.open.get(path);
    this.open.delete(path);
    this.tagged.clear();
    await tree?.close().catch((error: unknown) => this.logCloseError(path, error));
  }

  private logCloseError(path: string, error: unknown): void {
    this.log('error', 'shared.close', { path, error: errorMessage(error) });
  }

  obstacles(): readonly Obstacle[] {
    const farm = this.current();
    const ofLimits = [...this.open].flatMap(([path, { limits }]) => {
      const ofUsers = (limits.quotas?.fullUsers() ?? []).map(({ uid, quota, refusedBytes }) => ({
        ...userQuotaObstacle(farm, path, uid, quota),
        refusal: { bytes: refusedBytes, path, uid },
      }));
      const bytes = limits.freeSpace?.lackingBytes;
      if (bytes === undefined) return ofUsers;
      return [{ ...reserveObstacle(sharedDirectory('', path), farm.reserve), refusal: { bytes, path } }, ...ofUsers];
    });
    const ofPlaces = this.isStateInPlace() ? [...this.places.values()].flatMap((place) => place.obstacles()) : [];
    const ofFailures = [...this.failed.values()].map(({ obstacle }) => obstacle);
    return [...this.async.obstacles(), ...ofPlaces, ...ofFailures, ...ofLimits];
  }

  /** Opens the path, so that its limits can judge a refusal of an earlier process. A failure to open it is an obstacle. */
  async recallRefusal(path: string, { uid, bytes }: Refusal): Promise<void> {
    const reopen = async (): Promise<void> => {
      // A missing directory is made from the image of the first node that mounts it.
      if (this.places.has(path) || !this.isStateInPlace() || !existsSync(sharedDirectory(this.farm, path))) return;
      await this.openTree(path, () => undefined);
    };
    await Promise.allSettled([this.work.run(path, reopen)]);
    const limits = this.open.get(path)?.limits;
    if (uid === undefined) limits?.freeSpace?.recallRefusal(bytes);
    else await limits?.quotas?.recallRefusal(uid, bytes);
  }

  /** Adds to a user's usage. A tree that is not open counts when it is opened. */
  charge(path: string, uid: number, bytes: number): void {
    this.open.get(path)?.charge(uid, bytes);
  }

  /** Closes all trees except `paths`. Drops cached views, since clients' tags may have changed. */
  keep(paths: ReadonlySet<string>): void {
    this.tagged.clear();
    for (const path of new Set([...this.places.keys(), ...this.failed.keys(), ...this.work.busy])) {
      if (paths.has(path)) continue;
      this.work.run(path, () => this.closeTree(path)).catch((error: unknown) => this.logCloseError(path, error));
    }
  }

  private async closeTree(path: string): Promise<void> {
    const tree = this.open.get(path);
    const place = this.places.get(path);
    this.open.delete(path);
    this.places.delete(path);
    this.forgetFailure(path);
    await Promise.all([place?.close(), tree?.close()]);
  }

  async close(): Promise<void> {
    await this.work.finished();
    await Promise.all([...new Set([...this.places.keys(), ...this.failed.keys()])].map((path) => this.closeTree(path)));
  }

  private async opened(
    path: string,
    image: () => Base | undefined,
  ): Promise<{ tree: DiskTree; directory: HeldDirectory }> {
    const directory = sharedDirectory(this.farm, path);
    await Promise.allSettled([statAsync(directory)]); // the blocking calls below then find it cached, or report the error
    requireOwnDisks(this.farm, [sharedDirectory('', path)]);
    if (!existsSync(directory)) {
      const base = image();
      const leftOut = await makeShared(this.farm, path, base);
      if (leftOut !== undefined)
        this.log('info', 'shared.made', {
          path,
          directory,
          image: base?.version,
          ...(leftOut.length > 0 && { leftOut }),
        });
    }
    const { clock, log } = this;
    const mounted = bareMountPoints(directory);
    const limits = { reserve: () => this.current().reserve, quotas: () => this.quotas() };
    const async = this.async.settingOf(path);
    const state = sharedStateDirectory(this.farm, path);
    // Replaying the journal takes a while, during which the directory may be replaced.
    const held = new HeldDirectory(directory);
    try {
      const tree = await runCooperatively(openingDiskTree({ directory, state, clock, log, mounted, async, ...limits }));
      return { tree, directory: held };
    } catch (error) {
      await held.close();
      throw error;
    }
  }

  private quotas(): ReadonlyMap<number, number> {
    const farm = this.current();
    if (this.known?.farm !== farm) this.known = { farm, quotas: userQuotas(farm) };
    return this.known.quotas;
  }
}
