// Limits the growth of private trees: each has a quota, and all together must leave some of the server's disk free.
import type { Clock } from '../../base/clock.ts';
import { type Space, TreeError } from '../tree.ts';
import { contentBytes, inBlocks, type Usage } from './private-state.ts';
import type { PrivateObject } from './rows.ts';

/**
 * Limits of one private tree: `bytes` on the server's disk, without holes, as the quotas of ext4 and XFS count them; and `objects` that the node created or
 * whose contents it copied.
 */
export interface Quota {
  readonly bytes: number;
  readonly objects: number;
}

export const unlimited: Quota = { bytes: Number.POSITIVE_INFINITY, objects: Number.POSITIVE_INFINITY };

/** Time after which the free space is measured again, in milliseconds, because other programs write to the disk too. */
const measurementLifetime = 1000;

/** Room that is counted for a new object's lines in the journal, in bytes. */
export const objectBytes = 1024;

/** The free space of a file system on which several trees are stored. */
export class DiskSpace {
  private readonly measure: () => Space;
  private readonly reserve: () => number;
  private readonly clock: Clock;
  private measuredAt = Number.NEGATIVE_INFINITY;
  private left = 0;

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

  /** Takes `bytes` from the free space. Throws NOSPC if the reserve would be touched. */
  take(bytes: number): void {
    const now = this.clock.now();
    if (bytes > this.left || Math.abs(now - this.measuredAt) > measurementLifetime) {
      this.left = this.space.freeBytes;
      this.measuredAt = now;
    }
    if (bytes > this.left) throw new TreeError('NOSPC', "the rest of the server's disk is kept free");
    this.left -= bytes;
  }
}

/** Throws DQUOT if a tree with this `usage` may not grow by `bytes` and `objects`. A tree above its quota may still shrink. */
export function checkQuota(quota: Quota, usage: Usage, bytes: number, objects: number): void {
  if (bytes > 0 && usage.bytes + bytes > quota.bytes) throw new TreeError('DQUOT', `${quota.bytes} bytes are all that this node may write`);
  if (objects > 0 && usage.objects + objects > quota.objects) throw new TreeError('DQUOT', `${quota.objects} objects are all that this node may have`);
}

/** Returns the size and free space that the node sees: those of its quota, or of the disk if there is no quota. */
export function spaceWithin(quota: Quota, usage: Usage, disk: Space): Space {
  const bytes = Number.isFinite(quota.bytes)
    ? { totalBytes: quota.bytes, freeBytes: Math.max(0, Math.min(quota.bytes - usage.bytes, disk.freeBytes)) }
    : { totalBytes: disk.totalBytes, freeBytes: disk.freeBytes };
  const objects = Number.isFinite(quota.objects)
    ? { totalObjects: quota.objects, freeObjects: Math.max(0, Math.min(quota.objects - usage.objects, disk.freeObjects)) }
    : { totalObjects: disk.totalObjects, freeObjects: disk.freeObjects };
  return { ...bytes, ...objects };
}

/** Returns the most bytes on disk by which a write can make a private content larger. The exact number is not known before, because the file may have holes. */
export function growth(object: PrivateObject, offset: number, end: number): number {
  const touched = inBlocks(end) - (inBlocks(offset + 1) - inBlocks(1));
  const possible = inBlocks(Math.max(object.size, end)) - contentBytes(object);
  return Math.max(0, Math.min(touched, possible));
}
