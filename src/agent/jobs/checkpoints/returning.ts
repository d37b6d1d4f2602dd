// Lets jobs of this home go on from their last checkpoint, after their node was lost or when somebody asks for it.
// The next life of such a job begins on the best node that can restore it.

import { FarmError, sentence } from '../../../base/errors.ts';
import { keyOf } from '../../../cluster/formats/checkpoint.ts';
import type { Store } from '../../../cluster/formats/checkpoint-store.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { answer, ask } from '../../../cluster/link/link.ts';
import type { JobSpec } from '../../../cluster/messages/job-spec.ts';
import { discardCall, holdsCall, keepCall, restorableCall, restoreCall } from '../../../cluster/messages/jobs.ts';
import type { Wishes } from '../../../cluster/messages/luggage.ts';
import type { Home } from '../home/home.ts';
import type { HomeJob } from '../home/home-table.ts';
import type { ThisNode } from '../job/this-node.ts';

/**
 * Time to wait before a lost job is restored, in milliseconds. A node that is not lost but cut off gives up this home as well, and kills its copy; it may be
 * that much later.
 */
const settling = 10_000;
/** Most nodes on which one job is tried, among those that say that they can restore it. So many are asked at a time. */
const triesMax = 8;

/** `place` returns the node where a job of this home would do best. */
export function returner(
  { self, link, others, after, log }: ThisNode,
  home: Pick<Home, 'table' | 'streamsOf' | 'giveUp'>,
  store: Store,
  place: (spec: JobSpec, wishes: Wishes) => number,
) {
  const { table } = home;
  /** Jobs that are being restored. */
  const returning = new Set<JobId>();

  // The home keeps all that goes to a job from a checkpoint on, to send it again.
  answer(link, keepCall, (from, { job: id, life, from: offsets, made }) => {
    const job = table.get(id);
    if (job.node !== from || (job.spec.life ?? 0) !== life) throw new FarmError('job.unknown', `node ${self} has no such job there`);
    home.streamsOf(id).keep(offsets);
    table.change(job, { checkpoint: made === undefined ? (job.checkpoint ?? 'kept') : { ...made, node: from } });
  });

  /** Returns the nodes that may run the job: the best, those that live, this one; without the lost one. */
  function nodesFor(job: HomeJob, lost?: number): readonly number[] {
    const { allowed } = job.options;
    return [...new Set([place(job.spec, job.options), ...others(), self])].filter((node) => node !== lost && (allowed === undefined || allowed.includes(node)));
  }

  /** Claims the job's next life, which only one node can begin. */
  async function nextLife({ spec }: HomeJob): Promise<JobSpec> {
    const next = { ...spec, life: (spec.life ?? 0) + 1 };
    if (await store.claim(keyOf(spec), next)) return next;
    throw new FarmError('checkpoint.claimed', 'another node has made this job again', 'farm job list shows where');
  }

  /** Begins the claimed life `next` on the first node that can, and returns that node. */
  async function begin(job: HomeJob, next: JobSpec, nodes: readonly number[]): Promise<number> {
    let spec = next;
    let isUnknown = false;
    let failure: unknown = nowhere();
    for (const node of nodes) {
      // Streams of an earlier life are refused from now on.
      table.change(table.get(spec.id), { spec, node, moves: job.moves + 1, state: 'starting', since: Date.now() });
      try {
        await ask(link, node, restoreCall, { spec });
        return node;
      } catch (error) {
        failure = error;
        log('warn', 'job.unrestored', { job: spec.id, node, reason: sentence(error) });
        // The job may run there all the same: the claim of a later life makes that copy worthless.
        isUnknown = error instanceof FarmError && error.code === 'link.cut';
        if (isUnknown) spec = await nextLife(job);
      }
    }
    if (!isUnknown) await store.release(keyOf(spec), spec.life ?? 0);
    throw failure;
  }

  /** Ends the copy that runs. If the answer is lost, the copy may run on, but does not count any more: the job is `next`. Throws if the copy surely runs on. */
  async function discard({ spec, node }: HomeJob, next: JobSpec): Promise<void> {
    try {
      await ask(link, node, discardCall, { job: spec.id, home: self });
    } catch (error) {
      if (error instanceof FarmError && error.code === 'link.cut') return;
      await store.release(keyOf(spec), next.life ?? 0);
      throw error;
    }
  }

  /**
   * Takes a job back to its last checkpoint, on that node or where it does best, and returns the node. Throws `FarmError`; the running copy goes on if nothing
   * has begun.
   */
  async function back(id: JobId, node: number | undefined): Promise<number> {
    const job = table.get(id);
    if (returning.has(id)) throw new FarmError('job.returning', 'it is being made again already', 'say it again in a second');
    if (node !== undefined && node !== self && !others().includes(node)) throw new FarmError('node.down', `node ${node} is not up`, 'farm status shows it');
    returning.add(id);
    let isDiscarded = false;
    try {
      await store.newest(job.spec);
      const able = await ableOf(job, node === undefined ? nodesFor(job) : [node]);
      // A job whose named node fails does better on another node than nowhere.
      const rest = node === undefined ? [] : await ableOf(job, nodesFor(job)).catch(() => []);
      await ask(link, job.node, holdsCall, { job: id }); // a node that does not answer keeps its job, and would end it at the sight of a later life
      const next = await nextLife(job); // before anything is ended: the disk may be full
      await discard(job, next);
      isDiscarded = true;
      return await begin(job, next, [...new Set([...able, ...rest])]);
    } catch (error) {
      if (!table.jobs.has(id))
        await store.forget(keyOf(job.spec)); // the job has ended by itself meanwhile
      else if (isDiscarded) home.giveUp(id, sentence(error));
      throw error;
    } finally {
      returning.delete(id);
    }
  }

  /** Returns the nodes that say that they can restore the job, the best first, until there are enough. Throws the reason why the first cannot. */
  async function ableOf({ spec }: HomeJob, nodes: readonly number[]): Promise<readonly number[]> {
    const able: number[] = [];
    let failure: unknown;
    for (let at = 0; at < nodes.length && able.length < triesMax; at += triesMax) {
      const asked = nodes.slice(at, at + triesMax).map(async (node) => {
        try {
          await ask(link, node, restorableCall, { spec });
          return node;
        } catch (error) {
          log('warn', 'job.unrestored', { job: spec.id, node, reason: sentence(error) });
          failure ??= error;
          return undefined;
        }
      });
      able.push(...(await Promise.all(asked)).filter((node) => node !== undefined));
    }
    if (able.length === 0) throw failure ?? nowhere();
    return able;
  }

  async function recover(job: HomeJob): Promise<void> {
    const [newest] = await store.checkpoints(keyOf(job.spec));
    if (newest === undefined) throw new FarmError('checkpoint.none', `node ${job.node}, where it ran, is down, and there is no checkpoint of it yet`);
    const able = await ableOf(job, nodesFor(job, job.node === self ? undefined : job.node));
    await begin(job, await nextLife(job), able);
  }

  /** Reports that a job is lost, as often as the caller likes. Returns true if the job will be restored from a checkpoint. */
  function returns(job: HomeJob): boolean {
    const {
      spec: { id },
      node,
      heardAt,
    } = job;
    if (job.checkpoint === undefined && job.options.checkpoint === undefined) return false;
    if (returning.has(id)) return true;
    returning.add(id);
    log('warn', 'job.returning', { job: id, node });
    after(settling, async () => {
      if (table.jobs.has(id) && job.heardAt === heardAt) await recover(job).catch((error: unknown) => home.giveUp(id, sentence(error)));
      returning.delete(id);
    });
    return true;
  }

  return { returns, back };
}

function nowhere(): FarmError {
  return new FarmError('job.nowhere', 'no node is left for it');
}
