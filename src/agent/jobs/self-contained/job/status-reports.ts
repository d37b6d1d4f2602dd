// Reports job status to home nodes (`job.news`) and kills jobs that their home node no longer knows.

import { errorMessage } from '../../../../base/errors.ts';
import type { JobId } from '../../../../cluster/job-id.ts';
import { callNode } from '../../../../cluster/link/link.ts';
import { residencyOf } from '../../../balancing-rules/job.ts';
import { type JobStatusReport, jobStatusCall, maxBlockers, maxJobsPerReport } from '../../../messages/jobs.ts';
import type { ThisNode } from '../../node/this-node.ts';
import { type HostedJob, toBalancerJob } from './hosted.ts';
import { notifyJobKilled, unwantedReason } from './kill-notice.ts';

const maxReportIntervalMs = 5000;
/** How long a home node must report a job as unknown before it is killed. */
const unknownJobGraceMs = 10_000;

/**
 * Returns a function that sends status changes and the balancer's last decision. `runsHere` is false for a job frozen
 * for migration.
 */
export function createStatusReporter(
  { link, now, log, notifyKilled }: ThisNode,
  jobs: ReadonlyMap<JobId, HostedJob>,
  runsHere: (id: JobId) => boolean,
): (thinks: string) => Promise<void> {
  async function reportToHome(home: number, all: readonly JobStatusReport[]): Promise<void> {
    try {
      for (let from = 0; from < all.length; from += maxJobsPerReport) {
        const part = all.slice(from, from + maxJobsPerReport);
        const { unknown } = await callNode(link, home, jobStatusCall, { jobs: part });
        for (const hosted of hostedOf(part)) await handleReply(hosted, unknown.includes(hosted.job.spec.id));
      }
    } catch (error) {
      for (const hosted of hostedOf(all)) hosted.lastReport = undefined;
      log('debug', 'job.untold', { home, reason: errorMessage(error) });
    }
  }

  const hostedOf = (news: readonly JobStatusReport[]): readonly HostedJob[] =>
    news.flatMap(({ id }) => jobs.get(id) ?? []);

  /** Kills an unknown job after the grace period: its home node is up but has no mosrun process waiting for it. */
  async function handleReply(hosted: HostedJob, isDenied: boolean): Promise<void> {
    hosted.heardAt = now();
    hosted.deniedAt = isDenied ? (hosted.deniedAt ?? now()) : undefined;
    if (hosted.deniedAt === undefined || now() - hosted.deniedAt < unknownJobGraceMs) return;
    log('warn', 'job.homeless', { job: hosted.job.spec.id, home: hosted.job.spec.home });
    notifyJobKilled(notifyKilled, hosted.job, unwantedReason(hosted.job));
    await hosted.job.signal('SIGKILL');
  }

  return async (thinks) => {
    const news = new Map<number, JobStatusReport[]>();
    for (const [id, hosted] of jobs) {
      if (!runsHere(id)) continue;
      const one = buildJobStatus(hosted, thinks, now());
      const text = JSON.stringify({ ...one, used: 0, cpu: Math.round(one.cpu * 10), memory: 0 });
      if (hosted.lastReport?.text === text && now() - hosted.lastReport.at < maxReportIntervalMs) continue;
      hosted.lastReport = { text, at: now() };
      const { home } = hosted.job.spec;
      news.getOrInsert(home, []).push(one);
    }
    await Promise.all([...news].map(([home, all]) => reportToHome(home, all)));
  };
}

const maxMessageLength = 400;

function buildJobStatus(hosted: HostedJob, thinks: string, now: number): JobStatusReport {
  const { job, moves, goingTo, cpu, memory, options: jobOptions, blockers, attempts, failure } = hosted;
  const messages = new Set(blockers.map(({ message }) => message));
  return {
    id: job.spec.id,
    moves,
    goingTo,
    cpu: Math.round(cpu * 1000) / 1000,
    memory,
    used: hosted.usedBefore + hosted.usedHere,
    wishes: jobOptions,
    attempts,
    failure: failure?.slice(0, maxMessageLength),
    unsaved: hosted.checkpoint.failure?.slice(0, maxMessageLength),
    life: job.spec.life ?? 0,
    obstacles: blockers.slice(0, maxBlockers).map(({ code, message, remedy: hint }) => ({
      code: code.slice(0, 64),
      message: message.slice(0, maxMessageLength),
      remedy: hint.slice(0, maxMessageLength),
    })),
    holds: [...toBalancerJob(hosted, now).cantMove, ...delayReasons(hosted, now)]
      .filter((reason) => !messages.has(reason))
      .slice(0, maxBlockers)
      .map((hold) => hold.slice(0, maxMessageLength)),
    thinks: thinks.slice(0, maxMessageLength),
  };
}

/** Explains why the balancer defers a migratable job. Times are rounded to avoid a report every second. */
function delayReasons({ failure, backoffUntil, since, moves, goingTo }: HostedJob, now: number): readonly string[] {
  if (goingTo !== undefined) return [];
  const remainingMs = since + residencyOf(moves) - now;
  return [
    ...(moves > 0 && remainingMs > 0
      ? [
          `it arrived recently; the balancer reconsiders it within ${Math.ceil(remainingMs / maxReportIntervalMs) * (maxReportIntervalMs / 1000)} s`,
        ]
      : []),
    ...(failure !== undefined && now >= backoffUntil ? [`its last migration failed: ${failure}`] : []),
  ];
}
