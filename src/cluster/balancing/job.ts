// A job as the node on which it runs sees it: what it wants, whether it may move, and what a move would take.
// docs/reference/openmosix.md 5.3 to 5.6.

/** The node with which a job exchanges most messages: its home, or the node whose files it reads. */
export interface Traffic {
  readonly node: number;
  /** Part of its time that the job would spend on these messages if both were on one node, 0 to 1. */
  readonly ratio: number;
}

export interface Job {
  /** Name of the job, the same on all nodes for its whole life. */
  readonly id: string;
  /** Id of the job's home node, which never changes. */
  readonly home: number;
  /** Processors that the job wants: 1 for a program that always computes. A smoothed statistic (`decayed`). */
  readonly cpu: number;
  /** Bytes that a move has to carry. */
  readonly memory: number;
  /** Bytes a second that the job writes to, counted in whole pages. */
  readonly dirtyRate: number;
  readonly traffic: Traffic;
  /** Processor time that the job has had on all nodes, in milliseconds. */
  readonly used: number;
  /** Time at which the job came to this node or began, in milliseconds of this node's clock. */
  readonly since: number;
  readonly moves: number;
  /**
   * Nodes that the job has left, with the time in milliseconds of this node's clock. The driver translates the times when the job arrives, and drops old
   * ones.
   */
  readonly left: readonly { readonly node: number; readonly at: number }[];
  /** True after mosrun -L, nomig, or a 1 in the job's `lock` file: only a person moves the job. */
  readonly locked: boolean;
  /** Reasons why the job cannot move now, in words for people (`why PID`). */
  readonly cantMove: readonly string[];
  /** Nodes that the job may run on (mosrun -j); undefined for all nodes. */
  readonly allowed: ReadonlySet<number> | undefined;
  /** True if the job's home wants it back: `mosctl bring`, `migrate PID home`. */
  readonly recalled: boolean;
}

/** Returns true for a guest of `node` that is kept there only because it has come lately. */
export function isPassing({ home, locked, cantMove, since, moves }: Job, node: number, now: number): boolean {
  return home !== node && !locked && cantMove.length === 0 && now - since < residencyOf(moves);
}

/** Thousandths of a statistic that are left after one interval of `setdecay`: openMosix's slow and fast. nodecay keeps all of it. */
export const decayKeeps = { none: 1000, slow: 975, fast: 926 } as const;

/** Returns a job's statistic after the `sample` of one more interval. */
export function decayed(old: number, sample: number, keep: number): number {
  return (keep * old + (1000 - keep) * sample) / 1000;
}

/** Time that a job stays where it has come to, in milliseconds; doubled with each move. */
const residency = 3000;
/** Longest time that a job stays, in milliseconds: a job that has moved often gains little by one more move. */
const residencyMax = 60_000;

/** Returns the milliseconds for which the balancer leaves a job alone after it has come. */
export function residencyOf(moves: number): number {
  return Math.min(residencyMax, residency * 2 ** Math.min(moves, 10));
}
