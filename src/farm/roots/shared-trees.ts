// Opens shared path trees (`shared/<path>`) on first access.

import { existsSync } from 'node:fs';
import type { Ipv4 } from '../../base/addresses.ts';
import type { Clock } from '../../base/clock.ts';
import { statAsync } from '../../base/disk/async-fs.ts';
import { errorMessage, FarmError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { runCooperatively } from '../../base/steps.ts';
import type { Base } from '../../tree/base.ts';
import type { DiskTree } from '../../tree/disk/disk-tree.ts';
import { openingDiskTree } from '../../tree/disk/open-disk-tree.ts';
import { taggedDiskTree } from '../../tree/disk/tagged-disk-tree.ts';
import type { TagClient } from '../../tree/tags/tags.ts';
import { type Tree, TreeError } from '../../tree/tree.ts';
import { sharedDirectory, sharedStateDirectory } from '../config/directory.ts';
import type { Farm } from '../config/farm.ts';
import type { SharedPath } from '../config/shared.ts';
import { bareMountPoints, requireOwnDisks } from '../disks/missing.ts';
import type { Obstacle } from '../disks/obstacle.ts';
import { reserveObstacle, userQuotaObstacle } from './limit-obstacles.ts';
import { makeShared } from './shared-origin.ts';
import { TreeTaskQueue } from './tree-work.ts';
import { userQuotas } from './user-quotas.ts';

/** The settings of a farm that limit what nodes write to shared paths. */
type Limiting = Pick<Farm, 'reserve' | 'users' | 'userQuota'>;

export class SharedTrees {
  private readonly farm: string;
  private readonly clock: Clock;
  private readonly log: Log;
  private readonly current: () => Limiting;
  /** Quotas are cached, since every write checks them. */
  private known: { readonly farm: Limiting; readonly quotas: ReadonlyMap<number, number> } | undefined;
  private readonly open = new Map<string, DiskTree>();
  private readonly work = new TreeTaskQueue();
  /** Views of trees with tagged names, by client and path. */
  private readonly tagged = new Map<string, Tree>();
  /** Paths that could not be opened. The error was logged already. */
  private readonly failed = new Set<string>();

  constructor(farmDirectory: string, clock: Clock, log: Log, current: () => Limiting) {
    this.farm = farmDirectory;
    this.clock = clock;
    this.log = log;
    this.current = current;
  }

  /**
   * Returns the tree of a shared path as `client` sees it. `image` is called only if the path has no directory yet.
   * Throws `NotReady` while the tree is being opened, and `TreeError` IO if that failed.
   */
  view({ path, tags }: SharedPath, image: () => Base | undefined, client: () => TagClient, address: Ipv4): Tree {
    this.work.check(path);
    const tree = this.open.get(path) ?? this.work.open(path, () => this.openTree(path, image));
    if (!tags) return tree;
    const key = `${address} ${path}`;
    const view = this.tagged.get(key) ?? taggedDiskTree(tree, client());
    this.tagged.set(key, view);
    return view;
  }

  /** Opens a path's tree. Consecutive failures are logged only once. */
  private async openTree(path: string, image: () => Base | undefined): Promise<void> {
    try {
      const tree = await this.opened(path, image);
      this.open.set(path, tree);
      await tree.stable(); // a journal still marked clean after a power failure would reuse object numbers
      this.failed.delete(path);
    } catch (error) {
      if (!this.failed.has(path)) {
        const hint =
          error instanceof FarmError
            ? error.hint
            : 'nodes get errors for this path until it can be opened; each request tries again';
        this.log('error', 'shared.failed', { path, error: errorMessage(error), hint });
      }
      this.failed.add(path);
      throw new TreeError('IO', errorMessage(error), error);
    }
  }

  obstacles(): readonly Obstacle[] {
    const farm = this.current();
    return [...this.open].flatMap(([path, { limits }]) => [
      ...(limits.freeSpace?.isFull === true ? [reserveObstacle(sharedDirectory('', path), farm.reserve)] : []),
      ...(limits.quotas?.fullUsers() ?? []).map(({ uid, quota }) => userQuotaObstacle(farm, path, uid, quota)),
    ]);
  }

  /** Adds to a user's usage. A tree that is not open counts when it is opened. */
  charge(path: string, uid: number, bytes: number): void {
    this.open.get(path)?.charge(uid, bytes);
  }

  /** Closes all trees except `paths`. Drops cached views, since clients' tags may have changed. */
  keep(paths: ReadonlySet<string>): void {
    this.tagged.clear();
    for (const path of new Set([...this.open.keys(), ...this.work.busy])) {
      if (paths.has(path)) continue;
      this.work
        .run(path, () => this.closeTree(path))
        .catch((error: unknown) => this.log('error', 'shared.close', { path, error: errorMessage(error) }));
    }
  }

  private async closeTree(path: string): Promise<void> {
    const tree = this.open.get(path);
    this.open.delete(path);
    await tree?.close();
  }

  async close(): Promise<void> {
    await this.work.finished();
    await Promise.all([...this.open.values()].map((tree) => tree.close()));
    this.open.clear();
  }

  private async opened(path: string, image: () => Base | undefined): Promise<DiskTree> {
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
    return await runCooperatively(
      openingDiskTree({ directory, state: sharedStateDirectory(this.farm, path), clock, log, mounted, ...limits }),
    );
  }

  private quotas(): ReadonlyMap<number, number> {
    const farm = this.current();
    if (this.known?.farm !== farm) this.known = { farm, quotas: userQuotas(farm) };
    return this.known.quotas;
  }
}
