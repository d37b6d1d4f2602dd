// Per-tree quotas, and a free space reserve on the server's disk.
import type { Clock } from '../../base/clock.ts';
import { examined } from '../../base/files/mounts.ts';
import { type Space, TreeError } from '../tree.ts';
import { contentBytes, roundUpToBlocks, type Usage } from './private-state.ts';
import type { PrivateObject } from './rows.ts';

/** `bytes` excludes holes, like ext4 and XFS quotas. `objects` counts those created or with copied-up data. */
export interface Quota {
  readonly bytes: number;
  readonly objects: number;
}

export const unlimited: Quota = { bytes: Number.POSITIVE_INFINITY, objects: Number.POSITIVE_INFINITY };

/** The time for which the free space is remembered. Other processes also write to the disk. */
const freeSpaceTtlMs = 1000;

/** Estimated journal space for a new object. */
export const objectBytes = 1024;

/** The largest NFS write. With that much room, a refusal means that one file was too large. */
const ampleBytes = 1024 * 1024;

/** Returns true if a limit that has refused `refusedBytes` no longer counts as full. */
export function hasRoom(freeBytes: number, refusedBytes = 0): boolean {
  return freeBytes >= Math.min(refusedBytes, ampleBytes);
}

/** The free space of a file system on which several trees are stored. */
export class DiskSpace {
  private readonly measure: () => Space;
  private readonly reserve: () => number;
  private readonly clock: Clock;
  private measuredAt = Number.NEGATIVE_INFINITY;
  private left = 0;
  /** The size of the last change that was refused. */
  private refusedBytes: number | undefined;

  /** `measure` asks the file system; `reserve` returns the number of bytes that must stay free. */
  constructor(measure: () => Space, clock: Clock, reserve: () => number = () => 0) {
    this.measure = measure;
    this.reserve = reserve;
    this.clock = clock;
  }

  get space(): Space {
    const space = this.measure();
    return { ...space, freeBytes: Math.max(0, space.freeBytes - this.reserve()) };
  }

  /** Throws NOSPC if `bytes` would cut into the reserve. */
  take(bytes: number): void {
    const now = this.clock.now();
    if (bytes > this.left || Math.abs(now - this.measuredAt) > freeSpaceTtlMs) {
      this.left = this.space.freeBytes;
      this.measuredAt = now;
    }
    if (bytes > this.left) {
      this.refusedBytes = bytes;
      throw new TreeError('NOSPC', "the server's disk is nearly full, and the remaining space is reserved");
    }
    this.left -= bytes;
  }

  /** Takes over a refusal of an earlier process. */
  recallRefusal(bytes: number): void {
    this.refusedBytes ??= bytes;
  }

  /** The size of the last refused change, until there is room again. */
  get lackingBytes(): number | undefined {
    if (this.refusedBytes === undefined) return undefined;
    // A disk that cannot be measured is failing, which its queue reports.
    if (examined(() => hasRoom(this.space.freeBytes, this.refusedBytes), true)) this.refusedBytes = undefined;
    return this.refusedBytes;
  }
}

/**
 * Throws DQUOT if a tree with this `usage` may not grow by `bytes` and `objects`. A tree above its quota may still
 * shrink.
 */
export function checkQuota(quota: Quota, usage: Usage, bytes: number, objects: number): void {
  if (bytes > 0 && usage.bytes + bytes > quota.bytes)
    throw new TreeError('DQUOT', `this node has reached its quota of ${quota.bytes} bytes`);
  if (objects > 0 && usage.objects + objects > quota.objects)
    throw new TreeError('DQUOT', `this node has reached its quota of ${quota.objects} files`);
}

/** Returns the part of a quota that is full. `refusedBytes` is the size of the last change that did not fit. */
export function fullPart(quota: Quota, usage: Usage, refusedBytes: number): keyof Quota | undefined {
  if (!hasRoom(quota.bytes - usage.bytes, Math.max(1, refusedBytes))) return 'bytes';
  return usage.objects >= quota.objects ? 'objects' : undefined;
}

/** Returns the total and free space reported to the node, based on its quota if set, otherwise on the disk. */
export function spaceWithin(quota: Quota, usage: Usage, disk: Space): Space {
  const bytes = Number.isFinite(quota.bytes)
    ? { totalBytes: quota.bytes, freeBytes: Math.max(0, Math.min(quota.bytes - usage.bytes, disk.freeBytes)) }
    : { totalBytes: disk.totalBytes, freeBytes: disk.freeBytes };
  const objects = Number.isFinite(quota.objects)
    ? {
        totalObjects: quota.objects,
        freeObjects: Math.max(0, Math.min(quota.objects - usage.objects, disk.freeObjects)),
      }
    : { totalObjects: disk.totalObjects, freeObjects: disk.freeObjects };
  return { ...bytes, ...objects };
}

/** Upper bound on the bytes that a write allocates. The exact amount depends on holes. */
export function maxWriteGrowth(object: PrivateObject, offset: number, end: number): number {
  const touched = roundUpToBlocks(end) - (roundUpToBlocks(offset + 1) - roundUpToBlocks(1));
  const possible = roundUpToBlocks(Math.max(object.size, end)) - contentBytes(object);
  return Math.max(0, Math.min(touched, possible));
}
