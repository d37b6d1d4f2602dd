// Follows the jobs of this home by the news of their nodes, and passes on the requests of their users.

import { FarmError, sentence } from '../../../base/errors.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { answer, ask } from '../../../cluster/link/link.ts';
import type { Call } from '../../../cluster/messages/envelope.ts';
import type { JobNews } from '../../../cluster/messages/jobs.ts';
import { goCall, lockCall, newsCall, recallCall } from '../../../cluster/messages/jobs.ts';
import type { ThisNode } from '../job/this-node.ts';
import type { HomeJob, HomeTable } from './home-table.ts';
import type { MoveRequest } from './requests.ts';
import { outcome, witnessed } from './requests.ts';

/** Time that a job may take to begin or to arrive on a node, in milliseconds; until then a request for the job is made again each second. */
const comingMax = 15_000;

export type Following = ReturnType<typeof followJobs>;

export function followJobs({ self, link, now, after, log }: ThisNode, table: HomeTable) {
  const abroad = (): readonly HomeJob[] => [...table.jobs.values()].filter(({ node }) => node !== self);

  /** Sends a question whose answer nobody waits for. */
  function tell<Question>(node: number, call: Call<Question, void>, question: Question): void {
    ask(link, node, call, question).catch((error: unknown) => log('debug', 'job.unasked', { node, name: call.name, reason: sentence(error) }));
  }

  /** Takes news of a job. If two nodes speak of the job, the one to which it moved last is right; the node that it left may speak later. */
  function hear(from: number, job: HomeJob, news: JobNews): void {
    if (job.node !== from && news.moves < (job.news?.moves ?? 0)) return;
    job.news = news;
    table.seenAt(job, from);
    if (job.request !== undefined) job.request = witnessed(job.request, from, news);
    const { locked } = job.options;
    if (locked !== news.wishes.locked) tell(from, lockCall, { job: news.id, locked }); // the user's word went to the node that the job has left
  }

  answer(link, newsCall, (from, { jobs }) => {
    const unknown: JobId[] = [];
    for (const news of jobs) {
      const job = table.jobs.get(news.id);
      // A copy of an earlier life is not the job.
      if (job === undefined || (job.spec.life ?? 0) !== news.life) unknown.push(news.id);
      else hear(from, job, news);
    }
    return { unknown };
  });

  /** Sends a job to a node, or where the balancer wants it. `at`: the time when the user asked for that. */
  function request(id: JobId, to: number | 'balance', at = now()): void {
    const job = table.get(id);
    const made = witnessed({ to, at, moves: job.news?.moves ?? 0, attempts: job.news?.attempts ?? 0 }, job.node, job.news);
    job.request = made;
    const answered = (more: Partial<MoveRequest>): void => {
      if (job.request === made) job.request = { ...made, ...more };
    };
    ask(link, job.node, goCall, { job: id, to }).then(answered, (error: unknown) => {
      const isComing = error instanceof FarmError && error.code === 'job.elsewhere' && now() - at < comingMax;
      if (!isComing) answered({ refused: sentence(error) });
      else after(1000, () => job.request === made && table.jobs.has(id) && request(id, to, at));
    });
  }

  /** Calls the recalled jobs again that have not come yet; once a second. */
  function recall(): void {
    for (const job of table.jobs.values()) {
      if (job.node === self) job.isRecalled = false;
      if (job.isRecalled) tell(job.node, recallCall, { job: job.spec.id });
    }
  }

  return {
    request,
    recall,
    abroad,
    /** Returns the fate of the user's last request for a move, as the file `asked` of the job has it. */
    asked: (job: HomeJob): string => outcome(job.request, job.node, job.news, now()),
    lock(id: JobId, locked: boolean): void {
      const job = table.get(id);
      table.change(job, { options: { ...job.options, locked } });
      tell(job.node, lockCall, { job: id, locked });
    },
    /** Calls back all jobs of this home that are on other nodes. */
    bring(): void {
      for (const job of abroad()) job.isRecalled = true;
      recall();
    },
  };
}
