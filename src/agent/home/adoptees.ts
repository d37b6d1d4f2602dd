// Enters a program that is being adopted into the table of this home, and connects its job once the old process has come back as the deputy.
import type { JobId } from '../../cluster/job-id.ts';
import type { Attach, Attached, RunningJob } from '../job/types.ts';
import type { JobSpec } from '../messages/job-spec.ts';
import type { Wishes } from '../messages/luggage.ts';
import type { Caller } from './caller.ts';
import { callerOf } from './deputy.ts';
import type { HomeTable } from './home-table.ts';
import { type HomeOfJob, specOf } from './specification.ts';

/** A program that is about to become a job. */
export interface Adoptee {
  readonly spec: JobSpec;
  /** Enters the job into the table; called before the process becomes the deputy, which no agent would take in otherwise. */
  readonly enter: () => void;
  /** Forgets the job, because the program goes on as it was. */
  readonly cancel: () => void;
  /** Connects the streams of the job when its deputy is ready, or has ended. */
  readonly attach: (job: RunningJob) => Promise<Attached>;
}

export interface Adoptees {
  /** Describes the job that a plain process is to become. Throws `FarmError` `job.caller`, and a system error where the process is gone. */
  expect(pid: number, wishes: Wishes): Promise<Adoptee>;
  /** Notes that the deputy of a job is ready or gone. Returns true if the job is one that this agent is adopting. */
  came(id: JobId): boolean;
}

export interface AdopteesOptions {
  readonly table: HomeTable;
  readonly attach: Attach;
  readonly homeOf: (caller: Caller) => Promise<HomeOfJob>;
}

/** Time after which a job is connected without its deputy, which somebody may have stopped, in milliseconds. The streams try again by themselves. */
const deputyPatience = 10_000;
/** Most words of a command line that go into the job's description; they are for people only. */
const wordsMax = 100;

export function expectAdoptees({ table, attach, homeOf }: AdopteesOptions): Adoptees {
  const waiting = new Map<JobId, () => void>();
  return {
    async expect(pid, options) {
      const caller = await callerOf(pid, true);
      const [program = '', ...words] = caller.args.slice(0, wordsMax);
      const run = { args: [program, ...words] as const, name: undefined };
      const described = specOf(caller, run, await homeOf(caller), { streams: 'separate', window: undefined });
      const spec: JobSpec = { ...described, environment: [], adopted: true };
      const { id } = spec;
      const ready = new Promise<void>((resolve) => waiting.set(id, resolve));
      return {
        spec,
        enter: () => table.put({ spec, options, node: spec.home, moves: 0, state: 'starting', began: Date.now(), since: Date.now() }),
        cancel() {
          waiting.delete(id);
          table.remove(id);
        },
        async attach(job) {
          const timer = setTimeout(() => waiting.get(id)?.(), deputyPatience);
          await ready;
          clearTimeout(timer);
          return attach(job, undefined);
        },
      };
    },
    came(id) {
      waiting.get(id)?.();
      return waiting.delete(id);
    },
  };
}
