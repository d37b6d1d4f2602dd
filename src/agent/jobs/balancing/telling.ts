// Tells other nodes the news of their jobs that run here, and ends jobs that their home does not know any more.
// The news goes over the link as `job.news`.

import { sentence } from '../../../base/errors.ts';
import { residencyOf } from '../../../cluster/balancing/job.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { ask } from '../../../cluster/link/link.ts';
import { type JobNews, newsCall, newsMax, obstaclesMax } from '../../../cluster/messages/jobs.ts';
import { type Hosted, ruleJob } from '../job/hosted.ts';
import type { ThisNode } from '../job/this-node.ts';

/** Longest time between two messages to a home about a job, in milliseconds. */
const newsAge = 5000;
/** Time for which a home has to deny a job before it is believed, in milliseconds. */
const deniedFor = 10_000;

/** Returns a function that sends out what is new, with the last decision of the balancer. `runsHere` returns false for a job that stands during a move. */
export function homesToTell(
  { link, now, log }: ThisNode,
  jobs: ReadonlyMap<JobId, Hosted>,
  runsHere: (id: JobId) => boolean,
): (thinks: string) => Promise<void> {
  async function tellOne(home: number, all: readonly JobNews[]): Promise<void> {
    try {
      for (let from = 0; from < all.length; from += newsMax) {
        const part = all.slice(from, from + newsMax);
        const { unknown } = await ask(link, home, newsCall, { jobs: part });
        for (const hosted of hostedOf(part)) await heed(hosted, unknown.includes(hosted.job.spec.id));
      }
    } catch (error) {
      for (const hosted of hostedOf(all)) hosted.told = undefined;
      log('debug', 'job.untold', { home, reason: sentence(error) });
    }
  }

  const hostedOf = (news: readonly JobNews[]): readonly Hosted[] => news.flatMap(({ id }) => jobs.get(id) ?? []);

  /** Kills a job that its home has denied for long enough: that home lives and has no deputy for the job, so nobody waits for it. */
  async function heed(hosted: Hosted, isDenied: boolean): Promise<void> {
    hosted.heardAt = now();
    hosted.deniedAt = isDenied ? (hosted.deniedAt ?? now()) : undefined;
    if (hosted.deniedAt === undefined || now() - hosted.deniedAt < deniedFor) return;
    log('warn', 'job.homeless', { job: hosted.job.spec.id, home: hosted.job.spec.home });
    await hosted.job.signal('SIGKILL');
  }

  return async (thinks) => {
    const news = new Map<number, JobNews[]>();
    for (const [id, hosted] of jobs) {
      if (!runsHere(id)) continue;
      const one = newsOf(hosted, thinks, now());
      const text = JSON.stringify({ ...one, used: 0, cpu: Math.round(one.cpu * 10), memory: 0 });
      if (hosted.told?.text === text && now() - hosted.told.at < newsAge) continue;
      hosted.told = { text, at: now() };
      const { home } = hosted.job.spec;
      news.set(home, [...(news.get(home) ?? []), one]);
    }
    await Promise.all([...news].map(([home, all]) => tellOne(home, all)));
  };
}

/** Longest sentence in the news, in characters. */
const sentenceMax = 400;

function newsOf(hosted: Hosted, thinks: string, now: number): JobNews {
  const { job, moves, goingTo, cpu, memory, wishes, obstacles, attempts, failure } = hosted;
  const messages = new Set(obstacles.map(({ message }) => message));
  return {
    id: job.spec.id,
    moves,
    goingTo,
    cpu: Math.round(cpu * 1000) / 1000,
    memory,
    used: hosted.usedBefore + hosted.usedHere,
    wishes,
    attempts,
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
