// Removes checkpoints that nobody has claimed for a week.
// The home of such a job was booted anew and has forgotten the job, or is gone. A home marks the checkpoints of its jobs once a day, so that they stay while its
// agent is being started again, or while the node that sweeps cannot reach the home.

import { FarmError, sentence } from '../../../base/errors.ts';
import type { Store } from '../../../cluster/formats/checkpoint-store.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { ask } from '../../../cluster/link/link.ts';
import type { JobSpec } from '../../../cluster/messages/job-spec.ts';
import { homeCall } from '../../../cluster/messages/jobs.ts';
import type { ThisNode } from '../job/this-node.ts';

/**
 * Time after which unclaimed checkpoints go, in milliseconds: long enough for somebody who comes back from a few days off. `farm job restart` restores
 * such a job.
 */
export const unclaimedFor: number = 7 * 24 * 3600 * 1000;

const renewedAfter = 24 * 3600 * 1000;

/** Returns a function that looks at all checkpoints once. Any node may call it, and it does no harm if several do. Throws what the store throws. */
export function sweeper({ self, others, link, log }: ThisNode, store: Store, isOwn: (id: JobId) => boolean): () => Promise<void> {
  async function isClaimed({ id, home }: JobSpec): Promise<boolean> {
    if (home === self) return isOwn(id);
    if (!others().includes(home)) return false;
    try {
      return (await ask(link, home, homeCall, { job: id })).known;
    } catch (error) {
      if (!(error instanceof FarmError)) throw error;
      return true; // the home lives, and does not answer
    }
  }

  return async () => {
    for (const key of await store.keys()) {
      try {
        const idle = await store.idle(key);
        const spec = idle < renewedAfter ? undefined : await store.current(key);
        if (spec === undefined) continue;
        if (spec.home === self && isOwn(spec.id)) await store.renew(key);
        if (idle < unclaimedFor || (await isClaimed(spec))) continue;
        await store.forget(key);
        log('info', 'checkpoint.swept', { job: spec.id, home: spec.home });
      } catch (error) {
        log('debug', 'checkpoint.unseen', { job: key, reason: sentence(error) });
      }
    }
  };
}
