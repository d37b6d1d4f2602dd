// Time sources that tests can replace.

export interface Clock {
  /** Returns milliseconds since the epoch. Not monotonic. */
  now(): number;
  /** The same time without the steps that this clock has taken. Absent from a clock that nobody sets. */
  readonly steady?: Clock;
}

export const systemClock: Clock = {
  now: () => Date.now(),
  steady: { now: () => Math.floor(performance.timeOrigin + performance.now()) },
};

/** Returns the monotonic clock on which waits are measured. Its times mean nothing to another process. */
export function steadyOf(clock: Clock): Clock {
  return clock.steady ?? clock;
}

/** The smallest difference between the two clocks that counts as a step. Less is rounding, or the time to read them. */
const minStepMs = 1000;

/** Returns a function that tells by how many milliseconds the clock has been set forward since its last call. */
export function watchSteps(clock: Clock): () => number {
  const readOffset = (): number => (clock.steady === undefined ? 0 : clock.now() - clock.steady.now());
  let offset = readOffset();
  return () => {
    const stepMs = readOffset() - offset;
    if (Math.abs(stepMs) < minStepMs) return 0;
    offset += stepMs;
    return stepMs;
  };
}
