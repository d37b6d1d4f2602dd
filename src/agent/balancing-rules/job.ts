// The balancer's view of a job: resource demand, constraints and migration cost (src/agent/openmosix.md 5.3 to
// 5.6).

/** The node with which a job exchanges most messages: its home, or the node whose files it reads. */
export interface Traffic {
  readonly node: number;
  /** Fraction of the job's time (0 to 1) that these messages would take if it ran on that node. */
  readonly ratio: number;
}

export interface Job {
  /** Cluster-wide and permanent. */
  readonly id: string;
  /** Id of the job's home node, which never changes. */
  readonly home: number;
  /** Smoothed CPU demand (see `decayed`); 1 for a CPU-bound process. */
  readonly cpu: number;
  /** Bytes to transfer in a migration. */
  readonly memory: number;
  /** Replaces `memory` in the estimate of a migration's time, if the job's siblings send the rest. */
  readonly sentBytes?: number;
  /** Bytes dirtied per second, in whole pages. */
  readonly dirtyRate: number;
  readonly traffic: Traffic;
  /**
   * CPU time on all nodes, and time spent waiting for files in /mfs, in milliseconds. The rules expect as much again,
   * so a better prediction of the remaining time takes its place.
   */
  readonly used: number;
  /** When the job started or arrived here, in milliseconds on the local clock. */
  readonly since: number;
  readonly moves: number;
  /**
   * Previous nodes and departure times (local clock, ms). The driver converts the times on arrival and drops old
   * entries.
   */
  readonly left: readonly { readonly node: number; readonly at: number }[];
  /** Manual migration only. Set by mosrun -L, nomig or the job's `lock` file. */
  readonly locked: boolean;
  /** Human-readable migration blockers, for `why PID`. */
  readonly cantMove: readonly string[];
  /** Nodes that the job may run on (mosrun -j); undefined for all nodes. */
  readonly allowed: ReadonlySet<number> | undefined;
  /** Nodes that are known not to take it. */
  readonly avoided?: ReadonlySet<number>;
  /** Set by `mosctl bring`. */
  readonly recalled: boolean;
}

/** The ratio of a job with mosrun -i is at least this. */
const ioBoundRatio = 0.5;

/** Returns a measured traffic ratio as corrected by mosrun -c or -i. */
export function hintedRatio(measured: number, hint: 'cpu' | 'io' | undefined): number {
  return hint === 'cpu' ? 0 : Math.max(measured, hint === 'io' ? ioBoundRatio : 0);
}

/** Returns true for a guest held on `node` only by its minimum residency. */
export function isTransientGuest({ home, locked, cantMove, since, moves }: Job, node: number, now: number): boolean {
  return home !== node && !locked && cantMove.length === 0 && now - since < residencyOf(moves);
}

/** Per mille of a statistic retained per `setdecay` interval, as in openMosix. */
export const decayFactors = { none: 1000, slow: 975, fast: 926 } as const;

/** Adds `sample` to an exponential moving average. `keep` is the old value's weight, in thousandths. */
export function decayed(old: number, sample: number, keep: number): number {
  return (keep * old + (1000 - keep) * sample) / 1000;
}

/** Minimum stay on a node; doubles with each migration. */
const baseResidencyMs = 3000;
/** Caps the doubling. A job that has migrated often gains little from another migration. */
const maxResidencyMs = 60_000;

/** Returns the minimum stay in milliseconds. */
export function residencyOf(moves: number): number {
  return Math.min(maxResidencyMs, baseResidencyMs * 2 ** Math.min(moves, 10));
}
