// The one record that a node keeps of each job that it runs: needs, past nodes, obstacles, and what the job's home has been told and has asked for.

import { FarmError, sentence } from '../../../base/errors.ts';
import { decayed, decayKeeps, type Job } from '../../../cluster/balancing/job.ts';
import type { Obstacle } from '../../../cluster/messages/jobs.ts';
import { type Luggage, leftMax } from '../../../cluster/messages/luggage.ts';
import { usesXsave } from '../../../cluster/xsave.ts';
import type { CheckpointState } from './due.ts';
import type { Attached, RunningJob, Usage } from './types.ts';

/** Shortest and longest pause after a failed move, in milliseconds. The pause doubles with each failure. */
const retryFirst = 5000;
const retryMax = 600_000;

/** A job that runs here. The record is changed in place, once a second. */
export interface Hosted {
  readonly job: RunningJob;
  readonly attached: Attached;
  /** Time when the job came here, in milliseconds of this node's clock. */
  readonly since: number;
  /** Processor time that the job had used when it came here, in milliseconds. */
  readonly usedBefore: number;
  /** Processor time that the job has used here, in milliseconds. */
  usedHere: number;
  /** Time that the job has waited here for a processor, in milliseconds. */
  waitedHere: number;
  /** Bytes that a move has to carry. */
  memory: number;
  processes: number;
  /** Processors that the job wants, smoothed over `samples` measurements so far. */
  cpu: number;
  samples: number;
  /** Bytes that the job wrote to its memory each second during the last pre-copy. */
  dirtyRate: number;
  /** Part of its time that the job spent on calls to its home's files when it was last away, smoothed: 1 for a process that does nothing else. */
  calls: number;
  readonly moves: number;
  left: readonly { readonly node: number; readonly at: number }[];
  wishes: Luggage['wishes'];
  recalled: boolean;
  /** The features of a processor that the job's programs have seen, if this one has more. They hold until the job has new code. */
  fewerFeatures?: readonly string[] | undefined;
  /** The instructions that the job's code could use at the last look, if those are not all of this processor. */
  instructions?: readonly string[] | undefined;
  /** The features that the job was said to need when it was last offered. `isOfferNarrow`: they are fewer than this processor has, by the agent's own word. */
  offeredFeatures?: readonly string[] | undefined;
  isOfferNarrow?: boolean;
  obstacles: readonly Obstacle[];
  obstaclesAt: number;
  /** Id of the node to which the job is moving now. */
  goingTo?: number | undefined;
  /**
   * Moves from here that came to nothing. `failures`: those that failed on the way; `failure`: the last reason; `restUntil`: until then the balancer leaves the
   * job alone.
   */
  attempts: number;
  failures: number;
  failure?: string;
  restUntil: number;
  checkpoint: CheckpointState;
  /** Processors on which the job has worked and for which it has waited, at its last measurement. */
  work?: { readonly working: number; readonly waiting: number; readonly at: number };
  /** A move that somebody has asked for, and that waits for a busy node `until` then. */
  request?: { readonly to: number; readonly until: number } | undefined;
  /** The last news that were sent to the job's home. `heardAt`: when the home last answered. `deniedAt`: since when it has not known the job. */
  told?: { readonly text: string; readonly at: number } | undefined;
  heardAt: number;
  deniedAt?: number | undefined;
}

export function hostedFrom(job: RunningJob, attached: Attached, luggage: Luggage, now: number): Hosted {
  const { moves, used, cpu, dirtyRate, calls = 0, left, wishes, recalled } = luggage;
  return {
    job,
    attached,
    since: now,
    usedBefore: used,
    usedHere: 0,
    waitedHere: 0,
    memory: 0,
    processes: 1,
    cpu,
    dirtyRate,
    calls,
    moves,
    wishes,
    recalled,
    left: left.map(({ node, ago }) => ({ node, at: now - ago })),
    samples: moves === 0 ? 1 : samplesFull,
    obstacles: [],
    obstaclesAt: Number.NEGATIVE_INFINITY,
    attempts: 0,
    failures: 0,
    restUntil: 0,
    heardAt: now,
    checkpoint: { lastAt: now - (luggage.checkpointed ?? 0), isBusy: false },
  };
}

/** Number of samples after which the mean begins to fade; until then it is the plain mean of all. */
const samplesFull = 40;

/** Returns what the job came with, and what has been learned since. */
function luggageHere(hosted: Hosted, now: number): Luggage {
  const { moves, usedBefore: used, cpu, dirtyRate, calls, wishes, recalled } = hosted;
  const left = hosted.left.map(({ node, at }) => ({ node, ago: now - at }));
  return { moves, used, cpu, dirtyRate, calls, left, wishes, recalled, checkpointed: now - hosted.checkpoint.lastAt };
}

/** Returns what goes with the job as it leaves `self`. */
export function luggageOf(hosted: Hosted, self: number, now: number): Luggage {
  const here = luggageHere(hosted, now);
  const left = [...here.left, { node: self, ago: 0 }].slice(-leftMax);
  return { ...here, moves: here.moves + 1, used: here.used + hosted.usedHere, left, recalled: false, features: hosted.offeredFeatures };
}

/** Notes the features that a processor needs for this job: all that its programs could see when they began. `own`: those of this node. */
export function noteOffer(hosted: Hosted, own: readonly string[]): void {
  const fewer = featuresOfArrival(hosted) ?? hosted.instructions;
  hosted.offeredFeatures = hosted.job.spec.portable ? [] : (fewer ?? own);
  hosted.isOfferNarrow = !hosted.job.spec.portable && fewer !== undefined;
}

/** Returns the features with which the job has come from an older processor, as long as it has started nothing here. */
function featuresOfArrival({ job, fewerFeatures }: Hosted): readonly string[] | undefined {
  return fewerFeatures === undefined || job.hasNewCode() ? undefined : fewerFeatures;
}

/** Asks the engine which instructions the job's code can use. After an error, as for a process that has just ended, that may be any. */
async function instructionsNow({ job }: Hosted): Promise<readonly string[] | undefined> {
  return await job.instructions?.().catch(() => undefined);
}

/** Returns true if a frozen job was offered as one that needs less than this processor has, and may need more by now. */
export async function hasOutgrownOffer(hosted: Hosted): Promise<boolean> {
  if (!hosted.isOfferNarrow) return false;
  const needed = featuresOfArrival(hosted) ?? (await instructionsNow(hosted));
  const offered = hosted.offeredFeatures ?? [];
  if (needed === undefined || (usesXsave(needed) && !usesXsave(offered))) return true;
  return needed.some((feature) => !offered.includes(feature));
}

/** Writes the job's luggage down for the next agent. To be called when the job's user wants something else. */
export function writeDown(hosted: Hosted, now: number): void {
  hosted.job.notes.pack(luggageHere(hosted, now));
}

/**
 * Share of its time that a job is assumed to wait for its home's files, by the user's hint: at least `io` for mosrun -i, and always `cpu` for mosrun -c.
 */
const hinted = { io: 0.5, cpu: 0 } as const;

/** Factor by which `calls` shrinks in each second that the job is at home, where it cannot be measured: half is left after six minutes. */
const callsKept = 0.998;

/** Describes the job for the balancer's rules. A job that has just failed to move stays a while. */
export function ruleJob(hosted: Hosted, now: number): Job {
  const { job, cpu, memory, dirtyRate, calls, since, moves, left, wishes, recalled } = hosted;
  const { id, home } = job.spec;
  return {
    id,
    home,
    cpu,
    memory,
    dirtyRate,
    since,
    moves,
    left,
    recalled,
    locked: wishes.locked,
    traffic: { node: home, ratio: wishes.hint === 'cpu' ? hinted.cpu : Math.max(calls, wishes.hint === 'io' ? hinted.io : 0) },
    used: hosted.usedBefore + hosted.usedHere,
    cantMove: [...hosted.obstacles.map(({ message }) => message), ...resting(hosted, now)],
    allowed: wishes.allowed === undefined ? undefined : new Set(wishes.allowed),
  };
}

function resting({ failure, restUntil }: Hosted, now: number): readonly string[] {
  return now < restUntil ? [`its last move failed (${failure ?? 'for an unknown reason'}); tried again in ${Math.ceil((restUntil - now) / 1000)} s`] : [];
}

/**
 * Updates what the job wants from what it has used since the last look. `contention`: programs that wanted a processor for each that had one; `calls`: the part
 * of the time that the job waited for its home's files, undefined at home.
 */
export function sampled(hosted: Hosted, usage: Usage, elapsed: number, contention: number, calls: number | undefined): void {
  const had = elapsed > 0 ? Math.max(0, usage.cpuTime - hosted.usedHere) / elapsed : 0;
  const keep = hosted.wishes.decay?.keep ?? decayKeeps.slow;
  const interval = hosted.wishes.decay?.interval ?? 1;
  const kept = 1000 * (keep / 1000) ** (elapsed / 1000 / interval);
  // A young job gets the plain mean: otherwise a job that computes would take a minute to be seen as one.
  const young = (1000 * hosted.samples) / (hosted.samples + 1);
  hosted.cpu = decayed(hosted.cpu, Math.min(had * contention, Math.max(1, usage.processes)), Math.min(kept, young));
  hosted.calls = calls === undefined ? hosted.calls * callsKept ** (elapsed / 1000) : decayed(hosted.calls, Math.min(calls, usage.processes), kept);
  hosted.samples = Math.min(hosted.samples + 1, 1_000_000);
  Object.assign(hosted, { usedHere: usage.cpuTime, waitedHere: usage.waited, memory: usage.memory, processes: usage.processes });
}

/** Records that a move came to nothing: it was refused, or it failed on the way (`begun`), which delays the next attempt. */
export function stayed(hosted: Hosted, why: string, begun: boolean, now: number): void {
  hosted.attempts += 1;
  hosted.failure = why;
  if (!begun) return;
  hosted.failures += 1;
  hosted.restUntil = now + Math.min(retryMax, retryFirst * 2 ** (hosted.failures - 1));
}

/** Asks the engine again what holds the job here, and which instructions it needs elsewhere. An engine that cannot say is an obstacle, too. */
export async function lookAtObstacles(hosted: Hosted, now: number): Promise<readonly Obstacle[]> {
  hosted.obstaclesAt = now;
  try {
    hosted.obstacles = await hosted.job.obstacles();
    hosted.instructions = hosted.job.spec.portable ? undefined : await instructionsNow(hosted);
  } catch (error) {
    hosted.obstacles = [{ code: 'unknown', message: `it cannot be seen what it uses: ${sentence(error)}`, remedy: 'see journalctl -u farm-agent' }];
  }
  return hosted.obstacles;
}

/** Returns the error for a job that is to move, or to be saved, in spite of these obstacles; undefined if there are none. */
export function immovable(obstacles: readonly Obstacle[]): FarmError | undefined {
  return obstacles[0] && new FarmError('job.immovable', obstacles.map(({ message }) => message).join('; '), obstacles[0].remedy);
}
