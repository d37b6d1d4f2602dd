// Rules for checkpoints: when one is due (mosrun -A), which job goes first, and which node restores a lost job.

import { createHash } from 'node:crypto';
import type { JobId } from '../../../cluster/job-id.ts';
import type { Wishes } from '../../../cluster/messages/luggage.ts';

const minute = 60_000;
/** Longest pause between a failed checkpoint and the next attempt, in milliseconds. */
const retryAfter = 60_000;

/** The checkpoints of a job, as the node that runs it knows them. Times are in milliseconds of that node's clock. */
export interface CheckpointState {
  /** Time of the last checkpoint, on this or another node, or else of the job's beginning. */
  readonly lastAt: number;
  /** Time of the last attempt on this node. */
  readonly triedAt?: number;
  /** Reason why the last attempt failed. */
  readonly failure?: string;
  /** True while a checkpoint is being made. */
  readonly isBusy: boolean;
  /** True once a checkpoint was made on this node. */
  readonly isMade?: boolean;
}

/** The part of a job's record that these rules read. */
export interface Candidate {
  readonly wishes: Pick<Wishes, 'checkpoint'>;
  readonly goingTo?: number | undefined;
  readonly checkpoint: CheckpointState;
}

/** Returns the time when the next checkpoint is due, or undefined if the job wants none. */
export function dueAt({ wishes: { checkpoint: minutes }, checkpoint: state }: Candidate): number | undefined {
  if (minutes === undefined) return undefined;
  const regular = state.lastAt + minutes * minute;
  if (state.triedAt === undefined || state.failure === undefined) return regular;
  return Math.max(regular, state.triedAt + Math.min(minutes * minute, retryAfter));
}

/** Returns the job that has waited longest, or undefined while another checkpoint is being made: both jobs would stand longer. */
export function nextDue<Job extends Candidate>(jobs: readonly Job[], now: number): Job | undefined {
  if (jobs.some(({ checkpoint }) => checkpoint.isBusy)) return undefined;
  const timeOf = (job: Job): number => dueAt(job) ?? Number.POSITIVE_INFINITY;
  return jobs.filter((job) => timeOf(job) <= now && job.goingTo === undefined).sort((one, other) => timeOf(one) - timeOf(other))[0];
}

/** Returns the place of `node` in the order in which living nodes try to restore a job: the same for all that see the same nodes, another for each job. */
export function rank(key: JobId, node: number, alive: readonly number[]): number {
  const score = (id: number) => createHash('sha256').update(`${key} ${id}`).digest('hex');
  const own = score(node);
  return alive.filter((id) => id !== node && score(id) < own).length;
}
