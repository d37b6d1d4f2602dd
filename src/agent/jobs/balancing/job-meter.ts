// Measures a few local jobs per round, so that the cost does not grow with the number of jobs.

import { errorMessage } from '../../../base/errors.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { type HostedJob, recordUsageSample, refreshBlockers } from '../job/hosted.ts';
import type { ThisNode } from '../job/this-node.ts';
import { callMeter } from './nfs-waits.ts';

const jobsPerRound = 8;
/** Migration blockers are rechecked at this age, one job per round, and always before a migration. */
const maxBlockerAgeMs = 10_000;

/** A new job is due at once but sorts after overdue ones, so that new jobs cannot starve them. */
const blockersCheckedAt = ({ blockersAt, since }: HostedJob): number => Math.max(blockersAt, since - maxBlockerAgeMs);

type Work = Omit<NonNullable<HostedJob['work']>, 'at'>;

/**
 * Returns a per-round function that samples the least recently measured jobs and returns the total usage, or undefined
 * if no time has passed. `contention`: runnable tasks per running task.
 */
export function jobMeter(
  { self, now, log }: Pick<ThisNode, 'self' | 'now' | 'log'>,
  jobs: ReadonlyMap<JobId, HostedJob>,
  callTimes: () => ReadonlyMap<number, number>,
): (contention: number) => Promise<Work | undefined> {
  const callsSince = callMeter(callTimes);
  let lastRound = now();

  /** Returns the fraction of time a job waited for NFS, split evenly among the jobs of its home node. */
  function callsOf({ job }: HostedJob, calls: ReadonlyMap<number, number> | undefined): number | undefined {
    const { home } = job.spec;
    if (home === self) return undefined;
    return (calls?.get(home) ?? 0) / [...jobs.values()].filter((other) => other.job.spec.home === home).length;
  }

  async function measure(
    hosted: HostedJob,
    elapsed: number,
    contention: number,
    calls: number | undefined,
  ): Promise<void> {
    const { usedHere, waitedHere } = hosted;
    hosted.work = { working: 0, waiting: 0, at: lastRound };
    try {
      recordUsageSample(hosted, await hosted.job.usage(), elapsed, contention, calls);
      hosted.work = {
        working: (hosted.usedHere - usedHere) / elapsed,
        waiting: (hosted.waitedHere - waitedHere) / elapsed,
        at: lastRound,
      };
    } catch (error) {
      // The job is exiting or migrating.
      log('debug', 'job.unmeasured', { job: hosted.job.spec.id, reason: errorMessage(error) });
    }
  }

  return async (contention) => {
    const elapsed = now() - lastRound;
    lastRound = now();
    const all = [...jobs.values()];
    const calls = all.some(({ job }) => job.spec.home !== self) ? callsSince(elapsed) : undefined;
    const due = all.toSorted((one, other) => (one.work?.at ?? -1) - (other.work?.at ?? -1)).slice(0, jobsPerRound);
    await Promise.all(
      due.map((hosted) =>
        measure(
          hosted,
          Math.max(elapsed, lastRound - (hosted.work?.at ?? hosted.since)),
          contention,
          callsOf(hosted, calls),
        ),
      ),
    );
    const [stale] = all
      .filter(({ blockersAt, goingTo }) => goingTo === undefined && now() - blockersAt >= maxBlockerAgeMs)
      .sort((one, other) => blockersCheckedAt(one) - blockersCheckedAt(other));
    if (stale !== undefined) await refreshBlockers(stale, now());
    const sum = (name: keyof Work): number => all.reduce((total, hosted) => total + (hosted.work?.[name] ?? 0), 0);
    return elapsed > 0 ? { working: sum('working'), waiting: sum('waiting') } : undefined;
  };
}
