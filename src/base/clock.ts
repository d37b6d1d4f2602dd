// Time source that tests can replace.

export interface Clock {
  /** Returns milliseconds since the epoch. Not monotonic. */
  now(): number;
}

export const systemClock: Clock = { now: () => Date.now() };
