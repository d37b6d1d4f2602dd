// Restores jobs from their checkpoints on this node: for their home, or for a new home (mosrun -R).

import { FarmError, sentence } from '../../../base/errors.ts';
import { keyOf } from '../../../cluster/formats/checkpoint.ts';
import type { Kept, Store } from '../../../cluster/formats/checkpoint-store.ts';
import { noCheckpoint } from '../../../cluster/formats/checkpoint-store.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { answer } from '../../../cluster/link/link.ts';
import type { JobSpec } from '../../../cluster/messages/job-spec.ts';
import { restorableCall, restoreCall } from '../../../cluster/messages/jobs.ts';
import type { BeginningOptions } from '../home/beginning.ts';
import type { Hosting } from '../job/hosting.ts';
import type { ThisNode } from '../job/this-node.ts';
import { holderOf } from '../job/whereabouts.ts';
import { cannotRestore } from './compatibility.ts';

/** Returns the function for mosrun -R. `isOwn` returns true for a job of this home that is known here. */
export function restorer(node: ThisNode, hosting: Hosting, store: Store, isOwn: (id: JobId) => boolean): BeginningOptions['restore'] {
  const { self, link, log } = node;

  function ensureFit(kept: Kept, home: number): void {
    const why = cannotRestore(node.versions, kept, home);
    if (why === undefined) return;
    throw new FarmError('checkpoint.version', `node ${self} cannot restore it: ${why}`, 'restore it on a node like the one where it was made');
  }

  /** Runs the job from the newest checkpoint that works: one of the two that are kept may be damaged. Throws the error of the newest if none works. */
  async function restart(spec: JobSpec): Promise<void> {
    let failure: unknown;
    for (const kept of await store.checkpoints(keyOf(spec))) {
      ensureFit(kept, spec.home);
      try {
        hosting.take(await hosting.engine.restart(spec, kept.directory), kept.positions, kept.luggage);
        return log('info', 'job.restored', { job: spec.id, number: kept.number, made: new Date(kept.at).toISOString(), on: kept.node });
      } catch (error) {
        failure ??= error;
        log('warn', 'checkpoint.bad', { job: spec.id, number: kept.number, reason: sentence(error) });
      }
    }
    throw failure ?? noCheckpoint(spec.id);
  }

  answer(link, restoreCall, (from, { spec }) => {
    hosting.admit(from, spec);
    return hosting.expecting(spec.id, () => restart(spec));
  });

  answer(link, restorableCall, async (from, { spec }) => {
    hosting.admit(from, spec);
    ensureFit(await store.newest(spec), spec.home);
  });

  return async (old, { id, caller, window }, enter) => {
    const current = (await store.find(old))?.spec;
    if (current === undefined) throw noCheckpoint(old);
    const [key, newest] = [keyOf(current), await store.newest(current)];
    if (caller.uid !== newest.spec.uid && caller.uid !== 0) throw new FarmError('job.others', `job ${old} is not yours`, 'its user and root may restore it');
    ensureFit(newest, self);
    const holder = isOwn(current.id) ? self : await holderOf(node, current);
    if (holder !== undefined) throw new FarmError('job.runs', `node ${holder} has job ${current.id} still`, 'farm job restart takes it back to its checkpoint');
    const life = (current.life ?? 0) + 1;
    const spec: JobSpec = { ...newest.spec, id, home: self, deputy: caller.pid, window, life, origin: key };
    if (!(await store.claim(key, spec))) throw new FarmError('checkpoint.claimed', `another node is making job ${old} again`, 'farm job list shows where');
    try {
      enter(spec, newest.luggage.wishes);
      await hosting.expecting(id, () => restart(spec));
    } catch (error) {
      await store.release(key, life);
      throw error;
    }
  };
}
