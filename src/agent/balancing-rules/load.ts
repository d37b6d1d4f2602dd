// openMosix's units of load and speed, and how load is smoothed.
// src/agent/openmosix.md 5.1 and 5.2 (Kerrighed's re-implementation of MOSIX).

/**
 * The standard CPU deflates the yardstick text at 10 MB/s (agent/machine/speed.ts), roughly a 1 GHz Pentium III.
 * openMosix's manuals name two different CPUs.
 */
export const standardSpeed = 10_000;

/** Converts an average run queue length to load units: 100 is one always-runnable process on the standard CPU. */
export function loadUnits(runnable: number, cpus: number, speed: number): number {
  return (100 * runnable * standardSpeed) / (cpus * speed);
}

export interface SmoothedLoad {
  /** For local use: rises slowly, falls immediately. */
  readonly mean: number;
  /** Advertised load: rises immediately, falls slowly, so that peers do not all send jobs to a newly idle node. */
  readonly upper: number;
}

export const noLoad: SmoothedLoad = { mean: 0, upper: 0 };

/** Adds a one-second sample, in any unit. */
export function smoothLoad({ mean, upper }: SmoothedLoad, sample: number): SmoothedLoad {
  return {
    mean: sample > mean ? (5 * mean + 3 * sample) / 8 : sample,
    upper: sample > upper ? sample : (7 * upper + sample) / 8,
  };
}

/** Reserved so that guests do not cause paging. */
const reservedMemoryRatio = 1 / 20;

/** Returns the bytes available to guests, as openMosix computed them. */
export function usableMemory(total: number, free: number): number {
  return Math.max(0, Math.floor(free - total * reservedMemoryRatio));
}
