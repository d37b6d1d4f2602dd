// Gets the job of a new mosrun to run: on a node that its user named or that the cluster's rules choose, or from a checkpoint.

import { FarmError } from '../../../base/errors.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { ask } from '../../../cluster/link/link.ts';
import type { JobSpec } from '../../../cluster/messages/job-spec.ts';
import { startCall } from '../../../cluster/messages/jobs.ts';
import type { Wishes } from '../../../cluster/messages/luggage.ts';
import type { Hosting } from '../job/hosting.ts';
import type { ThisNode } from '../job/this-node.ts';
import type { Caller } from './caller.ts';
import type { HomeTable } from './home-table.ts';
import type { MapNodes, Run } from './mosrun-options.ts';
import { parseMosrun } from './mosrun-options.ts';
import type { HomeFacts } from './specification.ts';
import { specOf } from './specification.ts';

/** The mosrun that is to wait for a job. */
export interface Fresh extends Pick<JobSpec, 'id' | 'streams' | 'window'> {
  readonly caller: Caller;
}

export interface BeginningOptions {
  readonly table: HomeTable;
  /** Returns what this node adds to the description of each job. */
  readonly facts: () => HomeFacts;
  /** The nodes that mosrun takes by name. */
  readonly nodes: MapNodes;
  /** Returns the node where this job would do best, for mosrun -b. */
  readonly place: (spec: JobSpec, wishes: Wishes) => number | Promise<number>;
  /** Starts the job on this node, where its arguments may be longer than the link carries. */
  readonly startHere: Hosting['start'];
  /** Restores the job `old` under a new id, for mosrun -R. `enter` is called before the job runs. Throws `FarmError`. */
  readonly restore: (old: JobId, fresh: Fresh, enter: (spec: JobSpec, wishes: Wishes) => void) => Promise<void>;
}

/** Tries one node after the other, until `isOver` says that this agent ends. Throws the `FarmError` of the last node. */
export async function beginJob({ self, link, whyJobsStay }: ThisNode, fresh: Fresh, options: BeginningOptions, isOver: () => boolean): Promise<void> {
  const { table } = options;
  const { caller } = fresh;
  if (caller.fault !== undefined) throw caller.fault;
  const run = parseMosrun(caller.name, caller.args, options.nodes);
  if (run.restore !== undefined) return await options.restore(run.restore, fresh, (spec, wishes) => table.enter(spec, wishes, self, 'kept'));
  const spec = specOf(fresh, run, options.facts());
  const nodes = run.place.kind === 'best' ? [...new Set([await options.place(spec, run.options), self])] : namedNodes(run, self);
  const hint = run.place.kind === 'one' && !run.force ? 'mosrun -F goes on anywhere' : undefined;
  const startAt = (node: number) =>
    whyJobsStay === undefined ? ask(link, node, startCall, { spec, options: run.options }) : Promise.reject(new FarmError('job.immovable', whyJobsStay));
  for (const node of nodes) {
    if (isOver()) throw new FarmError('job.fault', 'this agent ends, and the next one begins it');
    table.enter(spec, run.options, node);
    try {
      return await (node === self ? options.startHere(spec, run.options) : startAt(node));
    } catch (error) {
      if (!(error instanceof FarmError)) throw error;
      // After `link.cut` the job may run on that node: another attempt might start it twice.
      if (node !== nodes.at(-1) && error.code !== 'link.cut') continue;
      throw new FarmError(error.code, error.message, hint ?? error.hint, error);
    }
  }
}

/** Returns the nodes to try, in their order. */
function namedNodes({ place, force }: Run, self: number): readonly number[] {
  if (place.kind !== 'one') return [self];
  const order = place.nodes.map((node) => ({ node, by: Math.random() })).sort((one, other) => one.by - other.by);
  const nodes = order.map(({ node }) => node);
  return force ? [...new Set([...nodes, self])] : nodes.slice(0, 1);
}
