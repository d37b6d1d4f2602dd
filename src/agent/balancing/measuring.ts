// Measures the jobs of this node, a few in each round, so that a crowded node has no more work with it than one with a handful of jobs.
import { sentence } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { type Hosted, type HostedJobs, lookAtObstacles, sampled } from '../job/hosted.ts';
import { callMeter } from './nfs-waits.ts';

/** Number of jobs that are measured in one round. */
const jobsARound = 8;
/** Age at which a job's obstacles are looked at again, in milliseconds; one job's in a round. Before a move they are looked at in any case. */
const obstaclesAge = 10_000;

export interface MeterOptions {
  readonly self: number;
  readonly jobs: HostedJobs;
  /** Returns how long calls to the files of each home have taken so far, in milliseconds. */
  readonly callTimes: () => ReadonlyMap<number, number>;
  readonly now: () => number;
  readonly log: Log;
}

/** A new job is due at once, but behind older ones that are overdue: else a stream of new jobs would keep those from their turn. */
const lookedAt = ({ obstaclesAt, since }: Hosted): number => Math.max(obstaclesAt, since - obstaclesAge);

/** Processors on which jobs have worked, and the number of jobs that have waited for one. */
interface Work {
  readonly working: number;
  readonly waiting: number;
}

/**
 * Returns a function for each round, which measures the jobs whose last measurement is the oldest. The function returns the work of all jobs, or undefined if no
 * time has passed. `contention`: programs that wanted a processor for each that had one.
 */
export function jobMeter({ self, jobs, callTimes, now, log }: MeterOptions): (contention: number) => Promise<Work | undefined> {
  const callsSince = callMeter(callTimes);
  const last = new WeakMap<Hosted, Work & { readonly at: number }>();
  const lastOf = (hosted: Hosted) => last.get(hosted) ?? { working: 0, waiting: 0, at: hosted.since };
  let lastRound = now();

  /** Returns the part of its time that a job has waited for its home's files: an equal share of the waiting of all jobs from that home. */
  function callsOf({ job }: Hosted, calls: ReadonlyMap<number, number> | undefined): number | undefined {
    const { home } = job.spec;
    if (home === self) return undefined;
    return (calls?.get(home) ?? 0) / [...jobs.values()].filter((other) => other.job.spec.home === home).length;
  }

  async function measure(hosted: Hosted, elapsed: number, contention: number, calls: number | undefined): Promise<void> {
    const { usedHere, waitedHere } = hosted;
    last.set(hosted, { working: 0, waiting: 0, at: lastRound });
    try {
      sampled(hosted, await hosted.job.usage(), elapsed, contention, calls);
      last.set(hosted, { working: (hosted.usedHere - usedHere) / elapsed, waiting: (hosted.waitedHere - waitedHere) / elapsed, at: lastRound });
    } catch (error) {
      // The job ends, or leaves, at this moment.
      log('debug', 'job.unmeasured', { job: hosted.job.spec.id, reason: sentence(error) });
    }
  }

  return async (contention) => {
    const elapsed = now() - lastRound;
    lastRound = now();
    const all = [...jobs.values()];
    const calls = all.some(({ job }) => job.spec.home !== self) ? callsSince(elapsed) : undefined;
    const due = all.toSorted((one, other) => (last.get(one)?.at ?? -1) - (last.get(other)?.at ?? -1)).slice(0, jobsARound);
    await Promise.all(due.map((hosted) => measure(hosted, Math.max(elapsed, lastRound - lastOf(hosted).at), contention, callsOf(hosted, calls))));
    const [stale] = all
      .filter(({ obstaclesAt, goingTo }) => goingTo === undefined && now() - obstaclesAt >= obstaclesAge)
      .sort((one, other) => lookedAt(one) - lookedAt(other));
    if (stale !== undefined) await lookAtObstacles(stale, now());
    const sum = (name: keyof Work): number => all.reduce((total, hosted) => total + lastOf(hosted)[name], 0);
    return elapsed > 0 ? { working: sum('working'), waiting: sum('waiting') } : undefined;
  };
}
