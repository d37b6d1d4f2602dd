// Restarts this home node's jobs from their last checkpoint, after a node failure or on request. The new generation
// starts on the best node that can restore it.

import { errorMessage, FarmError } from '../../../../base/errors.ts';
import { checkpointKeyOf } from '../../../../cluster/formats/checkpoint.ts';
import type { CheckpointStore } from '../../../../cluster/formats/checkpoint-store.ts';
import type { JobId } from '../../../../cluster/job-id.ts';
import { callNode, serveCall } from '../../../../cluster/link/link.ts';
import type { JobOptions } from '../../../../cluster/messages/job-metadata.ts';
import type { JobSpec } from '../../../../cluster/messages/job-spec.ts';
import { discardCall, holdsCall, restorableCall, restoreCall, retainInputCall } from '../../../messages/jobs.ts';
import { type ThisNode, whyLost } from '../../node/this-node.ts';
import type { Home } from '../home/home.ts';
import type { HomeJob } from '../home/home-table.ts';

/** Gives a node that is only partitioned time to declare this home node lost and kill its copy. */
const recoveryDelayMs = 10_000;
/** Number of capable nodes to look for, and of nodes queried concurrently. */
const maxCandidateNodes = 8;

/** `place` returns the best node for a job. */
export function createJobRecovery(
  { self, link, others, member, now, after, log }: ThisNode,
  home: Pick<Home, 'table' | 'streamsOf' | 'giveUp'>,
  store: CheckpointStore,
  place: (spec: JobSpec, jobOptions: JobOptions) => number,
) {
  const { table } = home;
  const recovering = new Set<JobId>();

  // Retain the job's input since the checkpoint, for replay.
  serveCall(link, retainInputCall, (from, { job: id, life: generation, from: offsets, made }) => {
    const job = table.get(id);
    if (job.node !== from || (job.spec.life ?? 0) !== generation)
      throw new FarmError('job.unknown', `node ${self} does not know of this job on node ${from}`);
    home.streamsOf(id).retainFrom(offsets);
    table.change(job, { checkpoint: made === undefined ? (job.checkpoint ?? 'kept') : { ...made, node: from } });
  });

  /** Returns candidates in order: the best node, live peers, this node. Excludes `lost`. */
  function nodesFor(job: HomeJob, lost?: number): readonly number[] {
    const { allowed } = job.options;
    return [...new Set([place(job.spec, job.options), ...others(), self])].filter(
      (node) => node !== lost && (allowed === undefined || allowed.includes(node)),
    );
  }

  /** Only one node can claim each generation. */
  async function claimNextGeneration({ spec }: HomeJob): Promise<JobSpec> {
    const next = { ...spec, life: (spec.life ?? 0) + 1 };
    if (await store.claim(checkpointKeyOf(spec), next)) return next;
    throw new FarmError(
      'checkpoint.claimed',
      'another node has restored this job',
      'farm job list shows where it runs',
    );
  }

  /** Starts generation `next` on the first node that succeeds, and returns that node. */
  async function startGeneration(job: HomeJob, next: JobSpec, nodes: readonly number[]): Promise<number> {
    let spec = next;
    let isUnknown = false;
    let failure: unknown = noNodeError();
    for (const node of nodes) {
      // From here on, streams of older generations are rejected.
      table.change(table.get(spec.id), { spec, node, moves: job.moves + 1, state: 'starting', since: Date.now() });
      try {
        await callNode(link, node, restoreCall, { spec });
        return node;
      } catch (error) {
        failure = error;
        log('warn', 'job.unrestored', { job: spec.id, node, reason: errorMessage(error) });
        // The job may have started there anyway. Claiming a later generation fences that copy.
        isUnknown = error instanceof FarmError && error.code === 'link.cut';
        if (isUnknown) spec = await claimNextGeneration(job);
      }
    }
    if (!isUnknown) await store.release(checkpointKeyOf(spec), spec.life ?? 0);
    throw failure;
  }

  /**
   * Kills the running copy. A lost reply is tolerated, since `next` supersedes the copy. Throws if the copy is known to
   * survive.
   */
  async function discard({ spec, node }: HomeJob, next: JobSpec): Promise<void> {
    try {
      await callNode(link, node, discardCall, { job: spec.id, home: self });
    } catch (error) {
      if (error instanceof FarmError && error.code === 'link.cut') return;
      await store.release(checkpointKeyOf(spec), next.life ?? 0);
      throw error;
    }
  }

  /**
   * Restarts a job from its last checkpoint on `node` or the best node, and returns the node used. Throws `FarmError`;
   * failed prechecks leave the job running.
   */
  async function rollBack(id: JobId, node: number | undefined): Promise<number> {
    const job = table.get(id);
    if (recovering.has(id))
      throw new FarmError('job.returning', 'it is already being restored', 'try again in a second');
    if (node !== undefined && node !== self && !others().includes(node))
      throw new FarmError('node.down', `node ${node} is not up`, 'farm status shows which nodes are up');
    recovering.add(id);
    let isDiscarded = false;
    try {
      await store.newest(job.spec);
      const capable = await findCapableNodes(job, node === undefined ? nodesFor(job) : [node]);
      // Fall back to other nodes rather than lose the job.
      const rest = node === undefined ? [] : await findCapableNodes(job, nodesFor(job)).catch(() => []);
      // Check reachability first: an unreachable node would kill its job on seeing a later generation.
      await callNode(link, job.node, holdsCall, { job: id });
      const next = await claimNextGeneration(job); // before killing anything: the disk may be full
      await discard(job, next);
      isDiscarded = true;
      return await startGeneration(job, next, [...new Set([...capable, ...rest])]);
    } catch (error) {
      if (!table.jobs.has(id))
        await store.forget(checkpointKeyOf(job.spec)); // the job exited meanwhile
      else if (isDiscarded) home.giveUp(id, errorMessage(error));
      throw error;
    } finally {
      recovering.delete(id);
    }
  }

  /** Returns nodes that can restore the job, best first. If there are none, throws the first error. */
  async function findCapableNodes({ spec }: HomeJob, nodes: readonly number[]): Promise<readonly number[]> {
    const capable: number[] = [];
    let failure: unknown;
    for (let at = 0; at < nodes.length && capable.length < maxCandidateNodes; at += maxCandidateNodes) {
      const queries = nodes.slice(at, at + maxCandidateNodes).map(async (node) => {
        try {
          await callNode(link, node, restorableCall, { spec });
          return node;
        } catch (error) {
          log('warn', 'job.unrestored', { job: spec.id, node, reason: errorMessage(error) });
          failure ??= error;
          return undefined;
        }
      });
      capable.push(...(await Promise.all(queries)).filter((node) => node !== undefined));
    }
    if (capable.length === 0) throw failure ?? noNodeError();
    return capable;
  }

  async function recover(job: HomeJob): Promise<void> {
    const [newest] = await store.checkpoints(checkpointKeyOf(job.spec));
    if (newest === undefined)
      throw new FarmError(
        'checkpoint.none',
        `node ${job.node}, where it ran, ${whyLost({ member, now }, job.node)}, and there is no checkpoint of it yet`,
      );
    const capable = await findCapableNodes(job, nodesFor(job, job.node === self ? undefined : job.node));
    await startGeneration(job, await claimNextGeneration(job), capable);
  }

  /** Handles a lost job; idempotent. Returns true if it will be restored from a checkpoint. */
  function scheduleRecovery(job: HomeJob): boolean {
    const {
      spec: { id },
      node,
      heardAt,
    } = job;
    if (job.checkpoint === undefined && job.options.checkpoint === undefined) return false;
    if (recovering.has(id)) return true;
    recovering.add(id);
    log('warn', 'job.returning', { job: id, node });
    after(recoveryDelayMs, async () => {
      if (table.jobs.has(id) && job.heardAt === heardAt)
        await recover(job).catch((error: unknown) => home.giveUp(id, errorMessage(error)));
      recovering.delete(id);
    });
    return true;
  }

  return { returns: scheduleRecovery, back: rollBack };
}

function noNodeError(): FarmError {
  return new FarmError('job.nowhere', 'no node that is up can take it');
}
