// Keeps track of work that a move starts and does not wait for, such as clearing away the copy of a job.

import { sentence } from '../../../base/errors.ts';
import type { Log } from '../../../base/log.ts';
import type { JobId } from '../../../cluster/job-id.ts';

export type Background = ReturnType<typeof background>;

export function background(log: Log) {
  /** The work, each with the job whose copy it clears away. */
  const working = new Map<Promise<unknown>, JobId | undefined>();
  return {
    /** Lets the work go on, and logs its error. */
    work(promise: Promise<unknown>, clears?: JobId): void {
      const kept = promise.finally(() => working.delete(kept)).catch((error: unknown) => log('error', 'move.stuck', { reason: sentence(error) }));
      working.set(kept, clears);
    },
    /** Settles when the old copies of a job that comes back are cleared away. */
    cleared: (job: JobId): Promise<unknown> => Promise.all([...working].flatMap(([promise, clears]) => (clears === job ? [promise] : []))),
    async idle(): Promise<void> {
      while (working.size > 0) await Promise.all(working.keys());
    },
  };
}
