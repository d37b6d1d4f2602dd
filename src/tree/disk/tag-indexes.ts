// Remembers the tagged names of directories on disk, so that a LOOKUP need not read the directory.
import { type BigIntStats, readdirSync } from 'node:fs';
import { TagIndex } from '../tags/tag-index.ts';
import type { Name, ObjectId } from '../tree.ts';
import { at } from './descriptors.ts';

interface Indexed {
  /** Index of the names that end in `$$`. Other names are looked up on the disk. */
  readonly index: TagIndex<true>;
  /** The directory's times when the index was last known to be right, in nanoseconds since the epoch. */
  mtimeNs: bigint;
  ctimeNs: bigint;
  /** Time at which the directory was read, in milliseconds since the epoch. */
  readonly readAt: number;
  /** Time that reading took, in milliseconds. */
  readonly readingTime: number;
  /** Number of all names in the directory. */
  readonly names: number;
}

/**
 * Age of a directory's last change from which the directory's time can be trusted, in milliseconds. A change in the same tick of the kernel's clock, up to
 * 10 ms, does not change the time again.
 */
const settledAfter = 20;

/** Number of names up to which a directory is always read again if it may have changed, which takes a tenth of a millisecond. */
const fewNames = 200;

/** Pause after reading a larger directory that changes all the time, as a multiple of the time that reading took: so reading takes a fifth of the time. */
const pauseFactor = 4;

/** Most directories that are remembered. */
const directoriesMax = 50_000;
/** Most tagged names of all these directories; together they take some 100 MB. */
const taggedMax = 500_000;

export class TagIndexes {
  private readonly known = new Map<ObjectId, Indexed>();
  private tagged = 0;
  private readonly now: () => number;

  constructor(now: () => number) {
    this.now = now;
  }

  /** Returns the present tagged names of a directory. `stat` must be made before this call. */
  of(id: ObjectId, directory: number, stat: BigIntStats): TagIndex<true> {
    const known = this.known.get(id);
    if (known !== undefined && this.isGood(known, stat)) return known.index;
    return this.scan(id, directory, stat);
  }

  private isGood(known: Indexed, stat: BigIntStats): boolean {
    const isSettled = known.readAt - Number(known.ctimeNs / 1_000_000n) > settledAfter;
    if (isSettled && isSame(known, stat)) return true;
    const age = this.now() - known.readAt;
    return known.names > fewNames && age >= 0 && age < pauseFactor * known.readingTime;
  }

  /** Reads a directory again, also if `of` would trust the index. */
  scan(id: ObjectId, directory: number, stat: BigIntStats): TagIndex<true> {
    const readAt = this.now();
    const begin = performance.now();
    const names = readdirSync(at(directory), { encoding: 'latin1' });
    const index = new TagIndex<true>();
    for (const name of names) if (name.endsWith('$$')) index.add(name, true);
    this.forget(id);
    this.tagged += index.raw.size;
    const readingTime = performance.now() - begin;
    this.known.set(id, { index, mtimeNs: stat.mtimeNs, ctimeNs: stat.ctimeNs, readAt, readingTime, names: names.length });
    for (const oldest of this.known.keys()) {
      if (oldest === id || (this.known.size <= directoriesMax && this.tagged <= taggedMax)) break;
      this.forget(oldest);
    }
    return index;
  }

  /** Returns true if the index is right now, so that the caller's next change can be noted with `changed`. */
  isCurrent(id: ObjectId, stat: () => BigIntStats): boolean {
    const known = this.known.get(id);
    return known !== undefined && isSame(known, stat());
  }

  /**
   * Notes a change that this program has made; `stat` has the directory's times after it. A change that another program made at the same moment is found
   * later, because the directory is read again once its time can be trusted.
   */
  changed(id: ObjectId, stat: BigIntStats, change: { readonly added?: Name; readonly removed?: Name }): void {
    const known = this.known.get(id);
    if (known === undefined) return;
    const before = known.index.raw.size;
    if (change.removed?.endsWith('$$') === true) known.index.remove(change.removed);
    if (change.added?.endsWith('$$') === true) known.index.add(change.added, true);
    this.tagged += known.index.raw.size - before;
    known.mtimeNs = stat.mtimeNs;
    known.ctimeNs = stat.ctimeNs;
  }

  forget(id: ObjectId): void {
    this.tagged -= this.known.get(id)?.index.raw.size ?? 0;
    this.known.delete(id);
  }
}

function isSame(known: Indexed, stat: BigIntStats): boolean {
  return known.mtimeNs === stat.mtimeNs && known.ctimeNs === stat.ctimeNs;
}
