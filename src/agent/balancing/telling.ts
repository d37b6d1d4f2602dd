// Tells other nodes the news of their jobs that run here, and ends jobs that their home does not know any more.
// The news goes over the link as `job.news`.
import { sentence } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { residencyOf } from '../../cluster/balancing/job.ts';
import type { JobId } from '../../cluster/job-id.ts';
import { type Hosted, type HostedJobs, ruleJob } from '../job/hosted.ts';
import { ask, type Link } from '../link/link.ts';
import { type JobNews, newsCall, newsMax, obstaclesMax } from '../messages/jobs.ts';

/** Longest time between two messages to a home about a job, in milliseconds. */
const newsAge = 5000;
/** Number of times, and milliseconds, that a home has to deny a job before it is believed. */
const deniedTimes = 3;
const deniedFor = 10_000;

export interface TellingOptions {
  readonly jobs: HostedJobs;
  readonly link: Link;
  /** Returns the milliseconds of a clock that does not step. */
  readonly now: () => number;
  /** Returns true if the job runs here, and does not stand during a move. */
  readonly runsHere: (id: JobId) => boolean;
  readonly log: Log;
}

export interface Telling {
  /** Sends out what is new. `thinks`: the last decision of this node's balancer. */
  tell(thinks: string): Promise<void>;
  /** Forgets what was said of a job, because that is not true any more: the next round says it anew. */
  forget(id: JobId): void;
}

export function homesToTell({ jobs, link, now, runsHere, log }: TellingOptions): Telling {
  const told = new Map<JobId, { readonly text: string; readonly at: number }>();
  const denied = new Map<JobId, { readonly times: number; readonly since: number }>();

  /** Tells each home of its jobs, in messages of at most `newsMax`. */
  async function tell(thinks: string): Promise<void> {
    const news = new Map<number, JobNews[]>();
    for (const [id, hosted] of jobs) {
      if (!runsHere(id)) continue;
      const one = newsOf(hosted, thinks, now());
      const text = JSON.stringify({ ...one, used: 0, cpu: Math.round(one.cpu * 10), memory: 0 });
      const before = told.get(id);
      if (before !== undefined && before.text === text && now() - before.at < newsAge) continue;
      told.set(id, { text, at: now() });
      const { home } = hosted.job.spec;
      news.set(home, [...(news.get(home) ?? []), one]);
    }
    for (const id of told.keys()) if (!jobs.has(id)) told.delete(id);
    await Promise.all([...news].map(([home, all]) => tellOne(home, all)));
  }

  async function tellOne(home: number, all: readonly JobNews[]): Promise<void> {
    try {
      for (let from = 0; from < all.length; from += newsMax) {
        const part = all.slice(from, from + newsMax);
        const { unknown } = await ask(link, home, newsCall, { jobs: part });
        for (const { id } of part) await heed(id, unknown.includes(id));
      }
    } catch (error) {
      for (const { id } of all) told.delete(id);
      log('debug', 'job.untold', { home, reason: sentence(error) });
    }
  }

  /** Kills a job that its home has denied for long enough: that home lives and has no deputy for the job, so nobody waits for it. */
  async function heed(id: JobId, isDenied: boolean): Promise<void> {
    if (!isDenied) return void denied.delete(id);
    told.delete(id);
    const { times, since } = denied.get(id) ?? { times: 0, since: now() };
    denied.set(id, { times: times + 1, since });
    const hosted = jobs.get(id);
    if (times + 1 < deniedTimes || now() - since < deniedFor || hosted === undefined) return;
    denied.delete(id);
    log('warn', 'job.homeless', { job: id, home: hosted.job.spec.home });
    await hosted.job.signal('SIGKILL');
  }

  return { tell, forget: (id) => void told.delete(id) };
}

/** Longest sentence in the news, in characters. */
const sentenceMax = 400;

function newsOf(hosted: Hosted, thinks: string, now: number): JobNews {
  const { job, moves, goingTo, cpu, memory, wishes, obstacles, attempts, failure } = hosted;
  const messages = new Set(obstacles.map(({ message }) => message));
  return {
    ...{ id: job.spec.id, moves, goingTo, cpu: Math.round(cpu * 1000) / 1000, memory, used: hosted.usedBefore + hosted.usedHere, wishes, attempts },
    failure: failure?.slice(0, sentenceMax),
    unsaved: hosted.checkpoint.failure?.slice(0, sentenceMax),
    life: job.spec.life ?? 0,
    obstacles: obstacles
      .slice(0, obstaclesMax)
      .map(({ code, message, remedy }) => ({ code: code.slice(0, 64), message: message.slice(0, sentenceMax), remedy: remedy.slice(0, sentenceMax) })),
    holds: [...ruleJob(hosted, now).cantMove, ...waitsOf(hosted, now)]
      .filter((reason) => !messages.has(reason))
      .slice(0, obstaclesMax)
      .map((hold) => hold.slice(0, sentenceMax)),
    thinks: thinks.slice(0, sentenceMax),
  };
}

/** Returns the reasons for which the balancer waits with a job that could move. The times are rough, so that the home is not told each second. */
function waitsOf({ failure, restUntil, since, moves, goingTo }: Hosted, now: number): readonly string[] {
  if (goingTo !== undefined) return [];
  const stays = since + residencyOf(moves) - now;
  return [
    ...(moves > 0 && stays > 0 ? [`it has come only lately; the balancer looks at it again within ${Math.ceil(stays / newsAge) * (newsAge / 1000)} s`] : []),
    ...(failure !== undefined && now >= restUntil ? [`its last move came to nothing: ${failure}`] : []),
  ];
}
