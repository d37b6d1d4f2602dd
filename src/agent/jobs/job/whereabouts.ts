// Asks other nodes where a job is, before a node lets its own copy of the job run, or ends that copy.

import { FarmError, sentence } from '../../../base/errors.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { homeOf } from '../../../cluster/job-id.ts';
import { ask } from '../../../cluster/link/link.ts';
import type { JobSpec } from '../../../cluster/messages/job-spec.ts';
import { holdsCall, homeCall } from '../../../cluster/messages/jobs.ts';
import type { ThisNode } from './this-node.ts';

/** The fate of a job that was given to another node. `gone`: it never ran there, nor anywhere else. `runs-there`: it did, whatever became of it. */
export type Fate = 'gone' | 'runs-there';

/**
 * Returns what became of a job that was given to `node`, while the only other copy stands here, frozen; undefined while that is not known. `isOff`: the node
 * is off, so that only the job's home is asked.
 */
export async function fateAt({ self, link, log }: ThisNode, node: number, job: JobId, isOff = false): Promise<Fate | undefined> {
  try {
    const { holds } = isOff ? { holds: 'none' } : await ask(link, node, holdsCall, { job });
    if (holds === 'runs') return 'runs-there';
    if (holds === 'stands') return undefined;
    // The job may have ended there, or gone on: its home knows.
    const at = await ask(link, homeOf(job), homeCall, { job });
    if (!at.known) return 'runs-there';
    if (at.where === undefined || (at.where === node && isOff)) return undefined; // the job ran there; its home gives it up, or makes it again
    return at.where === self || at.where === node ? 'gone' : 'runs-there';
  } catch (error) {
    log('debug', 'move.unheard', { to: node, message: holdsCall.name, reason: sentence(error) });
    return undefined;
  }
}

/**
 * Returns the first other node that runs the job, has a copy of it, or waits for it as its home. A node that cannot be reached is passed over: a copy there
 * is not the job any more once a later life of the job is claimed. Throws the error of a node that can be reached and does not know yet.
 */
export async function holderOf({ link, others, log }: ThisNode, { id, home }: JobSpec): Promise<number | undefined> {
  for (const node of others()) {
    try {
      if (node === home && (await ask(link, node, homeCall, { job: id })).known) return node;
      if ((await ask(link, node, holdsCall, { job: id })).holds !== 'none') return node;
    } catch (error) {
      if (!(error instanceof FarmError) || !error.code.startsWith('link.')) throw error;
      log('debug', 'job.unasked', { node, name: holdsCall.name, reason: sentence(error) });
    }
  }
  return undefined;
}
