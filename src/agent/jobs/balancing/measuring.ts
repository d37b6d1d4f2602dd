// Measures the jobs of this node, a few in each round, so that a crowded node has no more work with it than one with a handful of jobs.

import { sentence } from '../../../base/errors.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { type Hosted, lookAtObstacles, sampled } from '../job/hosted.ts';
import type { ThisNode } from '../job/this-node.ts';
import { callMeter } from './nfs-waits.ts';

/** Number of jobs that are measured in one round. */
const jobsARound = 8;
/** Age at which a job's obstacles are looked at again, in milliseconds; one job's in a round. Before a move they are looked at in any case. */
const obstaclesAge = 10_000;

/** A new job is due at once, but behind older ones that are overdue: else a stream of new jobs would keep those from their turn. */
const lookedAt = ({ obstaclesAt, since }: Hosted): number => Math.max(obstaclesAt, since - obstaclesAge);

type Work = Omit<NonNullable<Hosted['work']>, 'at'>;

/**
 * Returns a function for each round, which measures the jobs whose last measurement is the oldest. The function returns the work of all jobs, or undefined if no
 * time has passed. `contention`: programs that wanted a processor for each that had one.
 */
export function jobMeter(
  { self, now, log }: Pick<ThisNode, 'self' | 'now' | 'log'>,
  jobs: ReadonlyMap<JobId, Hosted>,
  callTimes: () => ReadonlyMap<number, number>,
): (contention: number) => Promise<Work | undefined> {
  const callsSince = callMeter(callTimes);
  let lastRound = now();

  /** Returns the part of its time that a job has waited for its home's files: an equal share of the waiting of all jobs from that home. */
  function callsOf({ job }: Hosted, calls: ReadonlyMap<number, number> | undefined): number | undefined {
    const { home } = job.spec;
    if (home === self) return undefined;
    return (calls?.get(home) ?? 0) / [...jobs.values()].filter((other) => other.job.spec.home === home).length;
  }

  async function measure(hosted: Hosted, elapsed: number, contention: number, calls: number | undefined): Promise<void> {
    const { usedHere, waitedHere } = hosted;
    hosted.work = { working: 0, waiting: 0, at: lastRound };
    try {
      sampled(hosted, await hosted.job.usage(), elapsed, contention, calls);
      hosted.work = { working: (hosted.usedHere - usedHere) / elapsed, waiting: (hosted.waitedHere - waitedHere) / elapsed, at: lastRound };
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
    const due = all.toSorted((one, other) => (one.work?.at ?? -1) - (other.work?.at ?? -1)).slice(0, jobsARound);
    await Promise.all(
      due.map((hosted) => measure(hosted, Math.max(elapsed, lastRound - (hosted.work?.at ?? hosted.since)), contention, callsOf(hosted, calls))),
    );
    const [stale] = all
      .filter(({ obstaclesAt, goingTo }) => goingTo === undefined && now() - obstaclesAt >= obstaclesAge)
      .sort((one, other) => lookedAt(one) - lookedAt(other));
    if (stale !== undefined) await lookAtObstacles(stale, now());
    const sum = (name: keyof Work): number => all.reduce((total, hosted) => total + (hosted.work?.[name] ?? 0), 0);
    return elapsed > 0 ? { working: sum('working'), waiting: sum('waiting') } : undefined;
  };
}
