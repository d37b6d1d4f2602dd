// Lists a disk tree's directories in cookie order. Cookies are name hashes, so a listing resumes correctly after other
// entries change.

import { type BigIntStats, readdirSync } from 'node:fs';
import { LRUCache } from 'lru-cache';
import { readdirAsync } from '../../base/disk/async-fs.ts';
import { CallLoads } from '../../base/disk/waiting-call.ts';
import type { Name, ObjectId } from '../tree.ts';
import { fdPath } from './descriptors.ts';
import type { DiskJobs } from './disk-jobs.ts';

export interface Listing {
  readonly names: readonly Name[];
  /** Cookies in ascending order, parallel to the array of names. */
  readonly cookies: Float64Array;
}

interface Scanned extends Listing {
  /** The directory's times when it was read, in nanoseconds since the epoch. */
  readonly mtimeNs: bigint;
  readonly ctimeNs: bigint;
  /** Time at which the directory was read, in milliseconds since the epoch. */
  readonly readAt: number;
  /** Cookies reassigned after a hash collision. Retained even after the name is removed. */
  readonly moved: ReadonlyMap<Name, number>;
}

/** 1 and 2 are `.` and `..`. NFSv2 limits cookies to 32 bits. */
const firstCookie = 3;
const cookieSpan = 2 ** 32 - firstCookie;

/**
 * More recent directory timestamps are not trusted, since a second change in the same kernel tick (up to 10 ms) leaves
 * them unchanged.
 */
const timestampSlackMs = 20;

/** How long a listing in progress may use stale names, as readdir(3) allows. */
const snapshotTtlMs = 1000;

/** The most cached names of all directories together, which take about 50 MB. */
const maxCachedNames = 500_000;

/** Per directory. Only deliberately crafted names exceed this. */
const maxCollisions = 10_000;

export class ListingCache {
  private readonly scanned = new LRUCache<ObjectId, Scanned>({
    maxSize: maxCachedNames,
    // The cache would refuse a larger directory, and each READDIR would then read it again.
    sizeCalculation: ({ names }) => Math.min(names.length + 1, maxCachedNames),
  });
  private readonly now: () => number;
  private readonly jobs: DiskJobs;
  private readonly loads = new CallLoads<Listing>();

  constructor(now: () => number, jobs: DiskJobs) {
    this.jobs = jobs;
    this.now = now;
  }

  /** Returns a directory's names, which may be slightly stale if `isContinuation`. */
  of(id: ObjectId, directory: number, stat: BigIntStats, isContinuation: boolean): Listing {
    const known = this.scanned.peek(id);
    const now = this.now();
    if (known !== undefined) {
      const settled = Math.abs(known.readAt - Number(known.ctimeNs / 1_000_000n)) > timestampSlackMs;
      if (settled && known.mtimeNs === stat.mtimeNs && known.ctimeNs === stat.ctimeNs) return known;
      if (isContinuation && now - known.readAt < snapshotTtlMs && now >= known.readAt) return known;
    }
    const store = (names: readonly Name[]) => this.store(id, names, stat, now);
    if (!this.jobs.defersReads) return store(readdirSync(fdPath(directory), 'latin1'));
    return this.loads.get(String(id), () =>
      this.jobs.run('read', [directory], () => readdirAsync(fdPath(directory), 'latin1')).then(store),
    );
  }

  /** `stat` and `now` are from before the names were read. */
  private store(id: ObjectId, names: readonly Name[], stat: BigIntStats, now: number): Listing {
    const known = this.scanned.peek(id);
    const moved = known !== undefined && known.moved.size < maxCollisions ? known.moved : new Map<Name, number>();
    const scanned = { ...withCookies(names, moved), mtimeNs: stat.mtimeNs, ctimeNs: stat.ctimeNs, readAt: now };
    this.scanned.set(id, scanned);
    return scanned;
  }

  forget(id: ObjectId): void {
    this.scanned.delete(id);
  }
}

/** Returns the first index with a greater cookie. */
export function indexAfter({ cookies }: Listing, cookie: number): number {
  let low = 0;
  let high = cookies.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((cookies[middle] ?? 0) > cookie) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** Packs a 32-bit cookie and a 21-bit index into one sort key. */
const indexSpan = 2 ** 21;

/**
 * Sorts names by cookie. On a hash collision (once in 40,000 names) the later name gets the next free cookie, recorded
 * in `moved`.
 */
export function withCookies(
  names: readonly Name[],
  moved: ReadonlyMap<Name, number>,
): Listing & { readonly moved: ReadonlyMap<Name, number> } {
  if (names.length >= indexSpan) return withCookiesOfMany(names, moved);
  const keys = new Float64Array(names.length);
  names.forEach((name, index) => {
    keys[index] = (moved.get(name) ?? cookieOf(name)) * indexSpan + index;
  });
  keys.sort();
  return assignCookies(
    [...keys].map((key) => names[key % indexSpan] ?? ''),
    moved,
  );
}

function withCookiesOfMany(names: readonly Name[], moved: ReadonlyMap<Name, number>) {
  const keyed = names.map((name) => ({ name, cookie: moved.get(name) ?? cookieOf(name) }));
  return assignCookies(
    keyed.sort((one, other) => one.cookie - other.cookie).map(({ name }) => name),
    moved,
  );
}

function assignCookies(
  names: readonly Name[],
  moved: ReadonlyMap<Name, number>,
): Listing & { readonly moved: ReadonlyMap<Name, number> } {
  const cookies = new Float64Array(names.length);
  const movedNow = new Map(moved);
  let last = firstCookie - 1;
  names.forEach((name, index) => {
    const wanted = moved.get(name) ?? cookieOf(name);
    const cookie = Math.max(wanted, last + 1);
    if (cookie !== wanted) movedNow.set(name, cookie);
    cookies[index] = cookie;
    last = cookie;
  });
  return { names, cookies, moved: movedNow };
}

/** FNV-1a with the MurmurHash3 finalizer, to spread similar names. The top of the range is reserved for collisions. */
export function cookieOf(name: Name): number {
  let hash = 0x811c9dc5;
  for (let index = 0; index < name.length; index += 1) hash = Math.imul(hash ^ name.charCodeAt(index), 0x01000193);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return firstCookie + (((hash ^ (hash >>> 16)) >>> 0) % (cookieSpan - 0x1_0000));
}
