// Sets file times exactly, although Node's calls cut them to microseconds (uv_fs_utime, libuv 1.x).
import { type BigIntStats, fstatSync, utimesSync } from 'node:fs';
import { toNanoseconds } from '../timestamp.ts';
import type { AttributeChange, Timestamp } from '../tree.ts';
import { at } from './descriptors.ts';
import { type ExactTime, type ExactTimes, exactly } from './object.ts';

/**
 * Sets the times of the object behind `fd`, which can be a symlink. The disk stores microseconds. The exact times are returned, to be shown to clients as
 * long as the disk's time stays the same. For `now`, the file system's clock is used: the ctime after a first call.
 */
export function setTimes(
  fd: number,
  before: BigIntStats,
  known: ExactTimes | undefined,
  change: Pick<AttributeChange, 'atime' | 'mtime'>,
): ExactTimes | undefined {
  const oldAtime = exactly(before.atimeNs, known?.atime);
  const oldMtime = exactly(before.mtimeNs, known?.mtime);
  let now = 0n;
  if (change.atime === 'now' || change.mtime === 'now') {
    utimesSync(at(fd), secondsText(oldAtime), secondsText(oldMtime));
    now = fstatSync(fd, { bigint: true }).ctimeNs;
  }
  const wanted = (time: Timestamp | 'now' | undefined, old: bigint) => (time === undefined ? old : time === 'now' ? now : toNanoseconds(time));
  const atime = wanted(change.atime, oldAtime);
  const mtime = wanted(change.mtime, oldMtime);
  utimesSync(at(fd), secondsText(atime), secondsText(mtime));
  const after = fstatSync(fd, { bigint: true });
  const times = { atime: remainder(after.atimeNs, atime), mtime: remainder(after.mtimeNs, mtime) };
  return times.atime === undefined && times.mtime === undefined ? undefined : times;
}

/** Precision of utimes(2) in Node, in nanoseconds. */
const microsecond = 1000n;

/**
 * Returns the exact time beside the one on disk; both in nanoseconds since the epoch. Undefined if they are equal, and if the disk cannot store the time at
 * all (ext4 with small inodes ends in 2038): then the disk's time is shown.
 */
function remainder(disk: bigint, exact: bigint): ExactTime | undefined {
  const difference = disk > exact ? disk - exact : exact - disk;
  return difference === 0n || difference > microsecond ? undefined : { disk, exact };
}

/**
 * Converts nanoseconds since the epoch to the seconds that `utimesSync` takes. The result is a text, because Node takes a negative number for "now". A
 * quarter of a microsecond is added, because a floating-point number is wrong by up to that much in the 21st century, and Node cuts off the rest.
 */
function secondsText(time: bigint): string {
  const microseconds = Number(time / microsecond);
  // Node.js 24 does not truncate, so it would store the correction. Whole seconds are exact without it.
  if (microseconds % 1e6 === 0) return String(microseconds / 1e6);
  return String((microseconds + (microseconds < 0 ? -0.25 : 0.25)) / 1e6);
}
