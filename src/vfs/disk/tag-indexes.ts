// Caches each directory's tagged names, so that LOOKUP need not read the directory.

import { type BigIntStats, readdirSync } from 'node:fs';
import { LRUCache } from 'lru-cache';
import { preloadDirectory } from '../../base/disk/async-fs.ts';
import { CallLoads } from '../../base/disk/waiting-call.ts';
import { TagIndex } from '../tags/tag-index.ts';
import type { Name, ObjectId } from '../tree.ts';
import { fdPath } from './descriptors.ts';
import type { DiskJobs } from './disk-jobs.ts';

interface Indexed {
  /** Index of the names that end in `$$`. Other names are looked up on the disk. */
  readonly index: TagIndex<true>;
  /** Directory times when the index was last valid. */
  readonly mtimeNs: bigint;
  readonly ctimeNs: bigint;
  /** Time at which the directory was read, in milliseconds since the epoch. */
  readonly readAt: number;
  /** How long the directory took to read, in milliseconds. */
  readonly readingTime: number;
  /** Total number of names in the directory. */
  readonly names: number;
}

/**
 * More recent directory timestamps are not trusted, since a second change in the same kernel tick (up to 10 ms) leaves
 * them unchanged.
 */
const timestampSlackMs = 20;

/** Directories up to this size are rescanned whenever they may have changed (0.1 ms). */
const smallDirectoryEntries = 200;

/** Larger directories wait this multiple of their scan time, limiting rescans to a fifth of the run time. */
const pauseFactor = 4;

/** For all directories together; about 100 MB. */
const maxTaggedNames = 500_000;
/** What a directory itself counts as, in names. */
const directorySize = 10;

export class TagIndexes {
  private readonly known = new LRUCache<ObjectId, Indexed>({
    maxSize: maxTaggedNames,
    // The cache would refuse a larger directory, and each LOOKUP would then read it again.
    sizeCalculation: ({ index }) => Math.min(directorySize + index.raw.size, maxTaggedNames),
  });
  private readonly now: () => number;
  private readonly jobs: DiskJobs;
  private readonly preloads = new CallLoads<void>();

  constructor(now: () => number, jobs: DiskJobs) {
    this.jobs = jobs;
    this.now = now;
  }

  /** Returns a directory's index. `stat` must be taken before this call. */
  of(id: ObjectId, directory: number, stat: BigIntStats): TagIndex<true> {
    const known = this.known.peek(id);
    if (known !== undefined && this.isFresh(known, stat)) return known.index;
    return this.scan(id, directory, stat);
  }

  private isFresh(known: Indexed, stat: BigIntStats): boolean {
    const isSettled = known.readAt - Number(known.ctimeNs / 1_000_000n) > timestampSlackMs;
    if (isSettled && isSame(known, stat)) return true;
    const age = this.now() - known.readAt;
    return known.names > smallDirectoryEntries && age >= 0 && age < pauseFactor * known.readingTime;
  }

  /** Rescans unconditionally. */
  scan(id: ObjectId, directory: number, stat: BigIntStats): TagIndex<true> {
    // The index must not miss a change that is made during the wait, so the names are then read again, from the cache.
    if (this.jobs.defersReads)
      this.preloads.get(String(id), () =>
        this.jobs.run('read', [directory], () => preloadDirectory(fdPath(directory).toString())),
      );
    const readAt = this.now();
    const startedAt = performance.now();
    const names = readdirSync(fdPath(directory), { encoding: 'latin1' });
    const index = new TagIndex<true>();
    for (const name of names) if (name.endsWith('$$')) index.add(name, true);
    const readingTime = performance.now() - startedAt;
    this.known.set(id, {
      index,
      mtimeNs: stat.mtimeNs,
      ctimeNs: stat.ctimeNs,
      readAt,
      readingTime,
      names: names.length,
    });
    return index;
  }

  /** Whether the index is up to date, so that `changed` may update it in place. */
  isCurrent(id: ObjectId, stat: () => BigIntStats): boolean {
    const known = this.known.peek(id);
    return known !== undefined && isSame(known, stat());
  }

  /**
   * Applies our own change; `stat` is from after it. Concurrent external changes are caught by a rescan once the
   * timestamp can be trusted.
   */
  changed(id: ObjectId, stat: BigIntStats, change: { readonly added?: Name; readonly removed?: Name }): void {
    const known = this.known.peek(id);
    if (known === undefined) return;
    if (change.removed?.endsWith('$$') === true) known.index.remove(change.removed);
    if (change.added?.endsWith('$$') === true) known.index.add(change.added, true);
    this.known.set(id, { ...known, mtimeNs: stat.mtimeNs, ctimeNs: stat.ctimeNs });
  }

  forget(id: ObjectId): void {
    this.known.delete(id);
  }
}

function isSame(known: Indexed, stat: BigIntStats): boolean {
  return known.mtimeNs === stat.mtimeNs && known.ctimeNs === stat.ctimeNs;
}
