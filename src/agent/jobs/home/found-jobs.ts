// Decides what becomes of the jobs that the previous agent of this node left behind.
// A job that runs goes on, and so does one that was frozen and not given away. A job that had only arrived never ran here and is dropped. A job that was given
// to another node may run there by now: the copy here stands until that is known.

import { sentence } from '../../../base/errors.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import type { Holds } from '../../../cluster/messages/jobs.ts';
import { firstLuggage, noWishes } from '../../../cluster/messages/luggage.ts';
import type { Found } from '../criu/taking-over.ts';
import type { Hosting } from '../job/hosting.ts';
import type { ThisNode } from '../job/this-node.ts';
import type { RunningJob } from '../job/types.ts';
import { fateAt } from '../job/whereabouts.ts';
import type { HomeTable } from './home-table.ts';

/** Pause before another node is asked again, and before a job is looked at again that could not be read, in milliseconds. */
const [askPause, readPause] = [2000, 60_000];

/** Takes all jobs at once, so that every answer of this node about them is true from the first one on. */
export function takeFound(node: ThisNode, hosting: Hosting, table: Pick<HomeTable, 'jobs'>, found: readonly Found[]): void {
  const { after, log } = node;
  const pause = (milliseconds: number) => new Promise<void>((resolve) => after(milliseconds, resolve));

  const failed = (error: unknown): void => log('error', 'move.stuck', { reason: sentence(error) });

  function goOn(job: RunningJob): void {
    const luggage = job.notes.packed() ?? firstLuggage(noWishes);
    hosting.take(job, 'found', { ...luggage, wishes: table.jobs.get(job.spec.id)?.options ?? luggage.wishes });
  }

  function settle(one: Found): void {
    const meanwhile = (id: JobId, holds: Holds, work: () => Promise<void>): void => void hosting.expecting(id, work, holds).catch(failed);
    if (one.kind === 'running') goOn(one.job);
    else if (one.kind === 'arrived') meanwhile(one.spec.id, 'stands', () => one.arriving.drop());
    else if (one.kind === 'given') meanwhile(one.job.spec.id, 'given', () => untilDone(askPause, () => decide(one)));
    else meanwhile(one.id, 'stands', () => pause(readPause).then(() => untilDone(readPause, () => lookAgain(one))));
  }

  async function untilDone(between: number, attempt: () => Promise<boolean>): Promise<void> {
    while (!(await attempt().catch(failed))) await pause(between);
  }

  async function decide({ job, frozen, to }: Found & { readonly kind: 'given' }): Promise<boolean> {
    const fate = await fateAt(node, to, job.spec.id);
    if (fate === undefined) log('info', 'job.undecided', { job: job.spec.id, to });
    else if (fate === 'gone') await frozen.thaw().then(() => goOn(job));
    else await frozen.discard();
    return fate !== undefined;
  }

  async function lookAgain({ again }: Found & { readonly kind: 'unreadable' }): Promise<boolean> {
    const one = await again();
    if (one !== undefined && one.kind !== 'unreadable') settle(one);
    return one?.kind !== 'unreadable';
  }

  for (const one of found) settle(one);
}
