// Joins the parts that make checkpoints of this node's jobs, and that use them for jobs whose node or home is lost.

import { sentence } from '../../../base/errors.ts';
import { keyOf } from '../../../cluster/formats/checkpoint.ts';
import { noCheckpoint, openStore } from '../../../cluster/formats/checkpoint-store.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { answer, ask } from '../../../cluster/link/link.ts';
import type { JobSpec } from '../../../cluster/messages/job-spec.ts';
import { checkpointCall } from '../../../cluster/messages/jobs.ts';
import type { Wishes } from '../../../cluster/messages/luggage.ts';
import type { Made } from '../../../cluster/messages/server/jobs.ts';
import type { Home } from '../home/home.ts';
import type { HomeJob } from '../home/home-table.ts';
import type { Hosting } from '../job/hosting.ts';
import type { ThisNode } from '../job/this-node.ts';
import { rounds } from '../job/this-node.ts';
import { checkpointMaker } from './making.ts';
import { adoptByService } from './mosrun-service.ts';
import { mountedStore } from './mount.ts';
import { orphanRestorer } from './orphans.ts';
import { restorer } from './restoring.ts';
import { returner } from './returning.ts';
import { sweeper } from './sweeping.ts';

const sweepEvery = 3600_000;

export interface CheckpointsOptions {
  /** Name or address of the farm's server. */
  readonly server: string;
  readonly homeLost: 'kill' | 'restart';
  /** Returns the node where a job of this home would do best. */
  readonly place: (spec: JobSpec, wishes: Wishes) => number;
}

/** Starts the checkpoints of this node. The directory is not mounted before it is wanted. */
export function startCheckpoints(node: ThisNode, hosting: Hosting, home: Home, { server, homeLost, place }: CheckpointsOptions) {
  const { self, link, log } = node;
  const { table } = home;
  const isOwn = (id: JobId): boolean => table.jobs.has(id);
  const mounted = mountedStore(server);
  let isWanted = false;
  const store = openStore(() => {
    isWanted = true;
    return mounted();
  });
  const maker = checkpointMaker(node, hosting, store);
  const restoreOrphans = homeLost === 'restart' ? orphanRestorer(node, store, (spec) => adoptByService(store, spec)) : () => {};
  restoreOrphans(self);

  /** A farm without checkpoints mounts nothing for the sweep. */
  async function sweep(): Promise<void> {
    if (isWanted || [...table.jobs.values()].some(({ checkpoint }) => checkpoint !== undefined)) await sweeper(node, store, isOwn)();
  }

  answer(link, checkpointCall, (from, { job }) => maker.make(hosting.ofHome(from, job)));
  rounds(node, 1000, maker.round, (reason) => log('error', 'checkpoint.round', { reason }));
  rounds(node, sweepEvery, sweep, (reason) => log('debug', 'checkpoint.unseen', { reason }));

  return {
    ...returner(node, home, store, place),
    restore: restorer(node, hosting, store, isOwn),
    restoreOrphans,
    /** Makes a checkpoint of a job of this home, wherever the job runs. Throws `FarmError`. */
    make: async (id: JobId): Promise<Made> => await ask(link, table.get(id).node, checkpointCall, { job: id }),
    /** Restores a job for which no terminal is open any more. */
    async adopt(id: JobId): Promise<void> {
      const found = await store.find(id);
      if (found === undefined) throw noCheckpoint(id);
      await adoptByService(store, found.spec);
    },
    /** Called when a job has ended for good. */
    ended({ spec }: HomeJob, status: number): void {
      store
        .isSuperseded(spec)
        .then((isSuperseded) => (isSuperseded ? undefined : store.ended(keyOf(spec), status)))
        .catch((error: unknown) => log('warn', 'checkpoint.left', { job: spec.id, reason: sentence(error) }));
    },
    /** Settles when no job stands still for a checkpoint. */
    idle: maker.idle,
  };
}
