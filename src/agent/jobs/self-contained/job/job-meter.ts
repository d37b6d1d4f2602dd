// Measures a few local jobs per round, so that the cost does not grow with the number of jobs.

import { errorMessage } from '../../../../base/errors.ts';
import type { JobId } from '../../../../cluster/job-id.ts';
import type { ThisNode } from '../../node/this-node.ts';
import { type FileCounters, fileTraffic, readFileCounters } from '../../proc/file-traffic.ts';
import { treeStats } from '../../proc/processes.ts';
import { type HostedJob, recordUsageSample, refreshBlockers } from './hosted.ts';
import { callMeter } from './nfs-waits.ts';

const jobsPerRound = 8;
/** A slow node measures fewer jobs, since the agent gets the CPU before them. */
const maxSamplingMs = 50;
/** Migration blockers are rechecked at this age, one job per round, and always before a migration. */
const maxBlockerAgeMs = 10_000;
/** The fraction of time that these rechecks may take. */
const blockerCheckBudget = 0.05;
/** Weight of the latest sample in a job's traffic with /mfs. */
const dataSmoothing = 0.3;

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
  const transfers = new WeakMap<HostedJob, ReadonlyMap<number, FileCounters>>();
  let lastRound = now();
  let nextBlockerCheck = now();

  /** Returns the fraction of time a job waited for NFS, split evenly among the jobs of its home node. */
  function callsOf({ job }: HostedJob, calls: ReadonlyMap<number, number> | undefined): number | undefined {
    const { home } = job.spec;
    if (home === self) return undefined;
    return (calls?.get(home) ?? 0) / [...jobs.values()].filter((other) => other.job.spec.home === home).length;
  }

  /** The process with the most traffic stands for the job. */
  function measureData(hosted: HostedJob, elapsedMs: number, usedMs: number): void {
    const before = transfers.get(hosted);
    const all = new Map(treeStats(hosted.job.pid).map(({ pid }) => [pid, readFileCounters(pid, before?.get(pid))]));
    transfers.set(hosted, all);
    const interval = { self, elapsedMs, usedMs, needsDelegation: false };
    const [most] = [...all]
      .flatMap(([pid, counters]) => fileTraffic(before?.get(pid) ?? counters, counters, interval) ?? [])
      .sort((one, other) => other.ratio - one.ratio);
    const node = most?.node ?? hosted.data?.node;
    if (node === undefined) return;
    const old = hosted.data?.node === node ? hosted.data.ratio : 0;
    const sample = most?.ratio ?? 0;
    const waitedMs = (hosted.data?.waitedMs ?? 0) + (node === self ? 0 : sample * elapsedMs);
    hosted.data = { node, ratio: old + dataSmoothing * (sample - old), waitedMs };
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
      measureData(hosted, elapsed, hosted.usedHere - usedHere);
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

  async function recheckBlockers(all: readonly HostedJob[]): Promise<void> {
    const began = now();
    const [stale] = all
      .filter(({ blockersAt, goingTo }) => goingTo === undefined && began - blockersAt >= maxBlockerAgeMs)
      .sort((one, other) => blockersCheckedAt(one) - blockersCheckedAt(other));
    if (stale === undefined) return;
    await refreshBlockers(stale, began);
    nextBlockerCheck = began + Math.min(maxBlockerAgeMs, (now() - began) / blockerCheckBudget);
  }

  return async (contention) => {
    const elapsed = now() - lastRound;
    lastRound = now();
    const all = [...jobs.values()];
    const calls = all.some(({ job }) => job.spec.home !== self) ? callsSince(elapsed) : undefined;
    const due = [...all].sort((one, other) => (one.work?.at ?? -1) - (other.work?.at ?? -1)).slice(0, jobsPerRound);
    for (const hosted of due) {
      const sinceSample = Math.max(elapsed, lastRound - (hosted.work?.at ?? hosted.since));
      await measure(hosted, sinceSample, contention, callsOf(hosted, calls));
      if (now() - lastRound >= maxSamplingMs) break;
    }
    if (now() >= nextBlockerCheck) await recheckBlockers(all);
    const sum = (name: keyof Work): number => all.reduce((total, hosted) => total + (hosted.work?.[name] ?? 0), 0);
    return elapsed > 0 ? { working: sum('working'), waiting: sum('waiting') } : undefined;
  };
}
