// Decides what becomes of the jobs that the previous agent of this node left behind.
// A job that runs goes on, and so does one that was frozen and not given away. A job that had only arrived never ran here and is dropped. A job that was given
// to another node may run there by now: the copy here stands until that is known.

import { sentence } from '../../base/errors.ts';
import type { JobId } from '../../cluster/job-id.ts';
import type { Found } from '../criu/taking-over.ts';
import type { Hosting } from '../job/hosting.ts';
import type { ThisNode } from '../job/this-node.ts';
import type { RunningJob } from '../job/types.ts';
import { fateAt } from '../job/whereabouts.ts';
import type { Wishes } from '../messages/luggage.ts';
import { firstLuggage, noWishes } from '../messages/luggage.ts';

/** Pause before another node is asked again, and before a job is looked at again that could not be read, in milliseconds. */
const [askPause, readPause] = [2000, 60_000];

/** Settles when the jobs that surely run here are taken. `wishesOf` returns the wishes of a job of this home. */
export async function takeFound(node: ThisNode, hosting: Hosting, found: readonly Found[], wishesOf: (id: JobId) => Wishes | undefined): Promise<void> {
  const { after, log } = node;
  const pause = (milliseconds: number) => new Promise<void>((resolve) => after(milliseconds, resolve));

  function goOn(job: RunningJob): void {
    const luggage = job.notes.packed() ?? firstLuggage(noWishes);
    hosting.take(job, 'found', { ...luggage, wishes: wishesOf(job.spec.id) ?? luggage.wishes });
  }

  async function settle(one: Found | undefined): Promise<void> {
    if (one?.kind === 'running') goOn(one.job);
    else if (one?.kind === 'arrived') await one.arriving.drop();
    else if (one?.kind === 'given') void hosting.expecting(one.job.spec.id, () => untilDone(askPause, () => decide(one)), 'given');
    else if (one !== undefined) void hosting.expecting(one.id, () => pause(readPause).then(() => untilDone(readPause, () => lookAgain(one))));
  }

  async function untilDone(between: number, attempt: () => Promise<boolean>): Promise<void> {
    while (!(await attempt().catch((error: unknown) => void log('error', 'move.stuck', { reason: sentence(error) })))) await pause(between);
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
    if (one?.kind !== 'unreadable') await settle(one);
    return one?.kind !== 'unreadable';
  }

  for (const one of found) await settle(one);
}
