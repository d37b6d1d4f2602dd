// Decides what becomes of the jobs that the previous agent of this node left behind.
// A job that runs goes on, and so does one that was frozen and not given away. A job that had only arrived never ran here and is dropped. A job that was given
// to another node may run there by now: the copy here stands until that is known.
import { sentence } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import type { JobId } from '../../cluster/job-id.ts';
import type { Found } from '../criu/taking-over.ts';
import type { RunningJob } from '../job/types.ts';
import { fateAt } from '../job/whereabouts.ts';
import type { Link } from '../link/link.ts';
import type { Holds } from '../messages/jobs.ts';

/** Pause before another node is asked again, in milliseconds. */
const askPause = 2000;
/** Pause before a job is looked at again that could not be read, in milliseconds. */
const readPause = 60_000;

export interface FoundOptions {
  readonly self: number;
  readonly link: Link;
  /** Called with each job that turns out to run here after `takeFound` has settled. */
  readonly runs: (job: RunningJob) => void;
  readonly after: (milliseconds: number, run: () => void) => void;
  readonly log: Log;
}

export interface FoundJobs {
  /** Returns a job that runs, or has ended since, to the first caller alone, who also learns how the job ended. */
  take(id: JobId): RunningJob | undefined;
  readonly running: ReadonlyMap<JobId, RunningJob>;
  /**
   * Returns what this node has of a job that nobody has taken yet. `stands`: the job cannot be read. After `given` and `stands` the job may turn out to run
   * here.
   */
  holds(id: JobId): Holds;
}

export async function takeFound(found: readonly Found[], { self, link, runs, after, log }: FoundOptions): Promise<FoundJobs> {
  const running = new Map<JobId, RunningJob>();
  /** Jobs of which it is not known yet whether they run here. */
  const undecided = new Map<JobId, 'given' | 'stands'>();

  async function settle(one: Found, goOn: (job: RunningJob) => void): Promise<void> {
    if (one.kind === 'running') goOn(one.job);
    else if (one.kind === 'arrived') await one.arriving.drop();
    else if (one.kind === 'given') {
      undecided.set(one.job.spec.id, 'given');
      void untilDone(askPause, () => decide(one));
    } else {
      undecided.set(one.id, 'stands');
      after(readPause, () => void untilDone(readPause, () => lookAgain(one)));
    }
  }

  async function untilDone(pause: number, attempt: () => Promise<boolean>): Promise<void> {
    try {
      if (await attempt()) return;
    } catch (error) {
      log('error', 'move.stuck', { reason: sentence(error) });
    }
    after(pause, () => void untilDone(pause, attempt));
  }

  async function decide({ job, frozen, to }: Found & { readonly kind: 'given' }): Promise<boolean> {
    const { id } = job.spec;
    const fate = await fateAt(to, id, { self, link, log });
    if (fate === undefined) {
      log('info', 'job.undecided', { job: id, to });
      return false;
    }
    if (fate === 'gone') await frozen.thaw();
    else await frozen.discard();
    if (fate === 'gone') runs(job);
    undecided.delete(id);
    return true;
  }

  async function lookAgain({ id, again }: Found & { readonly kind: 'unreadable' }): Promise<boolean> {
    const one = await again();
    if (one?.kind === 'unreadable') return false;
    undecided.delete(id);
    if (one !== undefined) await settle(one, runs);
    return true;
  }

  for (const one of found) await settle(one, (job) => running.set(job.spec.id, job));
  return {
    running,
    take(id) {
      const job = running.get(id);
      running.delete(id);
      return job;
    },
    holds: (id) => undecided.get(id) ?? (running.has(id) ? 'runs' : 'none'),
  };
}
