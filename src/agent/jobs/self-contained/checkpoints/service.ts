// Wires up checkpointing and recovery from the loss of a node or home node.

import { errorMessage } from '../../../../base/errors.ts';
import { checkpointKeyOf } from '../../../../cluster/formats/checkpoint.ts';
import { noCheckpoint, openCheckpointStore } from '../../../../cluster/formats/checkpoint-store.ts';
import type { JobId } from '../../../../cluster/job-id.ts';
import { callNode, serveCall } from '../../../../cluster/link/link.ts';
import type { JobOptions } from '../../../../cluster/messages/job-metadata.ts';
import type { JobSpec } from '../../../../cluster/messages/job-spec.ts';
import type { CheckpointSummary } from '../../../../cluster/messages/server/jobs.ts';
import { checkpointCall } from '../../../messages/jobs.ts';
import type { ThisNode } from '../../node/this-node.ts';
import { runPeriodically } from '../../node/this-node.ts';
import type { Home } from '../home/home.ts';
import type { HomeJob } from '../home/home-table.ts';
import { checkpointRefusal } from '../job/checkpoint-refusal.ts';
import type { Hosting } from '../job/hosting.ts';
import { createCheckpointer } from './checkpointer.ts';
import { restoreAsService } from './mosrun-service.ts';
import { lazyCheckpointMount } from './mount.ts';
import { orphanRestorer } from './orphans.ts';
import { createJobRecovery } from './recovery.ts';
import { createCheckpointRestorer } from './restore.ts';
import { sweeper } from './sweeper.ts';

const sweepIntervalMs = 3600_000;

export interface CheckpointsOptions {
  /** Name or address of the farm's server. */
  readonly server: string;
  readonly homeLost: 'kill' | 'restart';
  /** Returns true for an ordinary job of this node. */
  readonly isOrdinary: (id: JobId) => boolean;
  /** Returns the best node for a job. */
  readonly place: (spec: JobSpec, jobOptions: JobOptions) => number;
}

/** Starts the checkpoint service. The directory is mounted on first use. */
export function startCheckpoints(
  node: ThisNode,
  hosting: Hosting,
  home: Home,
  { server, homeLost, place, isOrdinary }: CheckpointsOptions,
) {
  const { self, link, log } = node;
  const { table } = home;
  const isOwn = (id: JobId): boolean => table.jobs.has(id) || isOrdinary(id);
  const refusal = checkpointRefusal(node);
  const mounted = refusal === undefined ? lazyCheckpointMount(server) : () => Promise.reject(refusal);
  let isStoreUsed = false;
  const store = openCheckpointStore(() => {
    isStoreUsed = true;
    return mounted();
  });
  const checkpointer = createCheckpointer(node, hosting, store);
  const restoreOrphans =
    homeLost === 'restart' ? orphanRestorer(node, store, (spec) => restoreAsService(store, spec)) : () => {};
  restoreOrphans(self);

  /** Avoids mounting the store if checkpoints are unused. */
  async function sweep(): Promise<void> {
    if (isStoreUsed || table.jobs.values().some(({ checkpoint }) => checkpoint !== undefined))
      await sweeper(node, store, isOwn)();
  }

  serveCall(link, checkpointCall, (from, { job }) => checkpointer.make(hosting.ofHome(from, job)));
  runPeriodically(node, 1000, checkpointer.round, (reason) => log('error', 'checkpoint.round', { reason }));
  runPeriodically(node, sweepIntervalMs, sweep, (reason) => log('debug', 'checkpoint.unseen', { reason }));

  return {
    ...createJobRecovery(node, home, store, place),
    restore: createCheckpointRestorer(node, hosting, store, isOwn),
    restoreOrphans,
    store,
    /** Checkpoints a job of this home node, wherever it runs. Throws `FarmError`. */
    make: async (id: JobId): Promise<CheckpointSummary> =>
      await callNode(link, table.get(id).node, checkpointCall, { job: id }),
    /** Restores a job without a terminal. */
    async adopt(id: JobId): Promise<void> {
      const found = await store.find(id);
      if (found === undefined) throw noCheckpoint(id);
      await restoreAsService(store, found.spec);
    },
    /** Called on a job's final exit. */
    ended({ spec }: HomeJob, status: number): void {
      store
        .isSuperseded(spec)
        .then((isSuperseded) => (isSuperseded ? undefined : store.ended(checkpointKeyOf(spec), status)))
        .catch((error: unknown) => log('warn', 'checkpoint.left', { job: spec.id, reason: errorMessage(error) }));
    },
    /** Resolves when no job is frozen for a checkpoint. */
    idle: checkpointer.idle,
  };
}
