// Takes over the jobs of this home from the previous agent: connects them with waiting deputies, or ends them.
import { setImmediate } from 'node:timers/promises';
import type { Log } from '../../base/log.ts';
import type { JobId } from '../../cluster/job-id.ts';
import type { Attached, RunningJob } from '../job/types.ts';
import type { JobSpec } from '../messages/job-spec.ts';
import type { Wishes } from '../messages/luggage.ts';
import type { Deputy } from './deputy.ts';
import type { Guests } from './guests.ts';
import type { HomeTable } from './home-table.ts';

/**
 * Time that a job has to connect after the agent was started again, in milliseconds. Its node tries every few seconds; a job that is silent for longer is given
 * up.
 */
const returnPatience = 60_000;

/** Returns a job that has run here since before this agent was started. `undecided`: it is not known yet whether the job runs here. */
export type TakeFound = (id: JobId) => RunningJob | 'undecided' | undefined;

export interface InheritedOptions {
  readonly self: number;
  readonly table: HomeTable;
  readonly guests: Pick<Guests, 'attach' | 'discard'>;
  readonly log: Log;
  readonly takeFound?: TakeFound;
  readonly started?: (job: RunningJob, attached: Attached, options: Wishes) => void;
  /** Called when a job is not where it should be. The job may go on from a checkpoint. */
  readonly lose: (id: JobId, why: string) => void;
  /** Called when nobody waits for a job any more. */
  readonly forget: (id: JobId) => void;
}

export interface Inherited {
  /** Connects a job with its deputy, which has come to this agent. The job is still where it was, or gone. */
  resume(deputy: Deputy, id: JobId, window: JobSpec['window']): Promise<void>;
  /** Ends a job whose deputy ended while there was no agent to see it. A job on another node hears that nobody waits for it as it connects its streams. */
  forsake(id: JobId): Promise<void>;
  /** Ends the job if it runs on this node. */
  endHere(id: JobId): Promise<void>;
}

export function inheritJobs({ self, table, guests, log, takeFound, started, lose, forget }: InheritedOptions): Inherited {
  async function endHere(id: JobId): Promise<void> {
    const kept = takeFound?.(id);
    if (kept === undefined || kept === 'undecided') return;
    guests.attach(kept, 'found');
    await guests.discard(id);
  }

  async function resumeHere(id: JobId, options: Wishes): Promise<void> {
    const kept = takeFound?.(id);
    if (kept === 'undecided') return; // if the job turns out to run, it connects its streams
    if (kept === undefined) {
      await setImmediate(); // the streams that were left are read first: they may tell that the job has ended
      return lose(id, 'the agent of this node was started again');
    }
    started?.(kept, guests.attach(kept, 'found'), options);
  }

  return {
    endHere,
    async forsake(id) {
      log('warn', 'job.forsaken', { job: id });
      forget(id);
      await endHere(id);
    },
    async resume({ streams }, id, window) {
      const job = table.jobs.get(id);
      const left = table.left(id);
      if (left !== undefined) streams?.goOn(left);
      if (window !== undefined) streams?.control({ window }); // the size may have changed while there was no agent
      if (job?.node === self) return await resumeHere(id, job.options);
      setTimeout(() => {
        const now = table.jobs.get(id);
        if (now !== undefined && streams?.hasConnected !== true) lose(id, `node ${now.node} does not have it any more`);
      }, returnPatience).unref();
    },
  };
}
