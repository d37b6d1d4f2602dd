// Estimates migration and freeze times from this node's earlier migrations.
import type { Job } from './job.ts';

export interface MoveTime {
  /** In milliseconds. */
  readonly total: number;
  /** The part of `total` during which the job is frozen. */
  readonly frozen: number;
}

/** Measured migration performance. */
export interface MoveRates {
  /** Bytes per second. */
  readonly bandwidth: number;
  /** Fixed cost in milliseconds: freezing, criu at both ends, agent latency. */
  readonly overhead: number;
}

/**
 * Half of Gigabit Ethernet, and 0.45 s each for criu to dump and restore a small job on an idle emulated machine. An
 * old, busy machine can be twenty times slower, so that short jobs should stay; only measurement reveals that.
 */
export const initialRates: MoveRates = { bandwidth: 50_000_000, overhead: 900 };

/** Smaller migrations update the overhead instead. */
const minBandwidthSampleBytes = 16 * 2 ** 20;

/** Averages the old estimate with a migration of `bytes` that took `total` milliseconds. */
export function updateRates(
  { bandwidth, overhead }: MoveRates,
  { bytes, total }: { readonly bytes: number; readonly total: number },
): MoveRates {
  const mean = (old: number, seen: number): number => (old + seen) / 2;
  if (bytes < minBandwidthSampleBytes)
    return { bandwidth, overhead: mean(overhead, Math.max(0, total - (1000 * bytes) / bandwidth)) };
  return { bandwidth: mean(bandwidth, (1000 * bytes) / Math.max(1, total / 2, total - overhead)), overhead };
}

/**
 * The half-life of the measured overhead. Without decay, a node that once saw slow migrations would never migrate, and
 * so never measure, again.
 */
const overheadHalfLifeMs = 120_000;

/**
 * Decays the overhead towards its initial value, `age` milliseconds after the last migration. Bandwidth is assumed
 * stable.
 */
export function decayRates({ bandwidth, overhead }: MoveRates, age: number): MoveRates {
  return {
    bandwidth,
    overhead: initialRates.overhead + (overhead - initialRates.overhead) * 2 ** -(age / overheadHalfLifeMs),
  };
}

/** Assumes one pre-copy round, then a freeze to send the dirtied pages. */
export function estimateMigrationTime(
  { memory, sentBytes = memory, dirtyRate }: Pick<Job, 'memory' | 'sentBytes' | 'dirtyRate'>,
  { bandwidth, overhead }: MoveRates,
): MoveTime {
  const copy = (1000 * sentBytes) / bandwidth;
  const recopy = copy * Math.min(1, dirtyRate / bandwidth);
  return { total: overhead + copy + recopy, frozen: overhead + recopy };
}
