// Restores jobs from their checkpoints when their home node is lost, if HOMELOST=restart.
// A single node of the remaining ones restores each job, by a mosrun -R without a terminal. A home that was only booted anew does so for its own former jobs.

import { FarmError, sentence } from '../../../base/errors.ts';
import type { Store } from '../../../cluster/formats/checkpoint-store.ts';
import type { JobSpec } from '../../../cluster/messages/job-spec.ts';
import { isOfThisBoot } from '../home/specification.ts';
import { rank } from '../job/due.ts';
import type { ThisNode } from '../job/this-node.ts';
import { holderOf } from '../job/whereabouts.ts';

/**
 * Time to wait before the first attempt, and between the attempts of two nodes, in milliseconds. Nodes that run jobs of the lost home have to kill them first,
 * and may notice the loss that much later than this node. After a boot the network needs some seconds.
 */
const turn = 20_000;
/** Number of nodes that try. */
const turnsMax = 8;
/** A node tries so often, with this pause in milliseconds, while the job may still run elsewhere. */
const [triesMax, pause] = [24, 5000];

/**
 * Returns a function that is called with each home that is lost, and with this node as its agent starts: its boot may have been too short for the others to
 * give it up. `adopt` starts `mosrun -R` as the job's user.
 */
export function orphanRestorer(node: ThisNode, store: Pick<Store, 'keys' | 'current'>, adopt: (spec: JobSpec) => Promise<void>): (home: number) => void {
  const { self, others, after, log } = node;

  async function attempt(key: string, home: number, tries: number): Promise<void> {
    try {
      const spec = await store.current(key);
      if (spec?.home !== home || (home === self ? isOfThisBoot(spec.id) : others().includes(home))) return;
      // The agent of a node that was booted with this one may be starting still.
      const why = await holderOf(node, spec).then((holder) => holder && `node ${holder} has it still`, sentence);
      if (why && tries < triesMax) return void after(pause, () => void attempt(key, home, tries + 1));
      if (why) throw new FarmError('job.runs', why);
      log('info', 'job.adopting', { job: spec.id, home });
      await adopt(spec);
    } catch (error) {
      log('warn', 'job.unadopted', { job: key, home, reason: sentence(error) });
    }
  }

  async function look(home: number): Promise<void> {
    for (const key of await store.keys()) {
      const place = home === self ? 0 : rank(key, self, others());
      if (place < turnsMax) after(place * turn, () => void attempt(key, home, 1));
    }
  }

  return (home) => void after(turn, () => void look(home).catch((error: unknown) => log('warn', 'job.unadopted', { home, reason: sentence(error) })));
}
