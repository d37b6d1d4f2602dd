// Conversion and comparison of nanosecond file timestamps.
import type { Timestamp } from './tree.ts';

const second = 1_000_000_000n;
const lastNanosecond = 999_999_999;

/** Converts nanoseconds since the epoch, which may be negative. */
export function fromNanoseconds(time: bigint): Timestamp {
  const nanoseconds = ((time % second) + second) % second;
  return { seconds: Number((time - nanoseconds) / second), nanoseconds: Number(nanoseconds) };
}

/** Converts to nanoseconds since the epoch. */
export function toNanoseconds({ seconds, nanoseconds }: Timestamp): bigint {
  return BigInt(seconds) * second + BigInt(nanoseconds);
}

/** Converts milliseconds since the epoch, as a `Clock` returns them. */
export function fromMilliseconds(time: number): Timestamp {
  const seconds = Math.floor(time / 1000);
  return { seconds, nanoseconds: Math.floor((time - seconds * 1000) * 1_000_000) };
}

export function isSameTime(one: Timestamp, other: Timestamp): boolean {
  return one.seconds === other.seconds && one.nanoseconds === other.nanoseconds;
}

export function isLater(one: Timestamp, other: Timestamp): boolean {
  return one.seconds > other.seconds || (one.seconds === other.seconds && one.nanoseconds > other.nanoseconds);
}

/** Returns the time one nanosecond later. */
export function nextTime({ seconds, nanoseconds }: Timestamp): Timestamp {
  return nanoseconds === lastNanosecond
    ? { seconds: seconds + 1, nanoseconds: 0 }
    : { seconds, nanoseconds: nanoseconds + 1 };
}
