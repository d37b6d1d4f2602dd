// Chooses the node where a new job of this home begins, and decides if this node takes a job of another home.
import { FarmError } from '../../base/errors.ts';
import { nothingUnderWay, type Own } from '../../cluster/balancing/balance.ts';
import type { Job } from '../../cluster/balancing/job.ts';
import type { NodeView } from '../../cluster/balancing/node-view.ts';
import { places } from '../../cluster/balancing/placement.ts';
import { standardSpeed } from '../../cluster/load.ts';
import type { JobSpec } from '../messages/job-spec.ts';
import type { Wishes } from '../messages/luggage.ts';

/**
 * Time until a new job shows in the load that its node tells, in milliseconds: the job has to start and to be measured, and gossip has to arrive. Until then the
 * job is added to the load of its node here.
 */
const unseen = 10_000;

export interface Placer {
  /** Returns the node for a new job of this home, among those that its user allows. */
  place(spec: JobSpec, wishes: Wishes): number;
  /** Throws `FarmError` `job.refused` if this node does not take a job of another home. */
  admit(spec: JobSpec): void;
}

export interface PlacerOptions {
  readonly self: number;
  readonly views: () => readonly NodeView[];
  readonly own: () => Own;
  readonly ruleJobs: () => readonly Job[];
  readonly now: () => number;
  readonly timers: { after(milliseconds: number, run: () => void): () => void };
}

export function placer({ self, views, own, ruleJobs, now, timers }: PlacerOptions): Placer {
  const sent = new Map<number, number>();
  const starting = new Map<string, Job>();

  /** Changes the number of jobs that were sent to a node a moment ago. */
  const count = (node: number, change: number): void => {
    const left = (sent.get(node) ?? 0) + change;
    if (left > 0) sent.set(node, left);
    else sent.delete(node);
  };

  /** Adds the load of the jobs that were sent to the node a moment ago. */
  const withSent = (view: NodeView): NodeView => {
    const more = ((sent.get(view.id) ?? 0) * 100 * standardSpeed) / (view.cpus * view.speed);
    return more === 0 ? view : { ...view, load: view.load + more };
  };

  /** Returns the jobs of this node, with those that are starting and cannot be measured yet. */
  const withStarting = (): readonly Job[] => {
    const here = ruleJobs();
    for (const { id } of here) starting.delete(id);
    return [...here, ...starting.values()];
  };

  return {
    place(spec, wishes) {
      const job: Job = {
        ...{ id: spec.id, home: self, cpu: 1, memory: 0, dirtyRate: 0, traffic: { node: self, ratio: 0 }, used: 0, since: now(), moves: 0, left: [] },
        ...{ locked: false, cantMove: [], recalled: false, allowed: wishes.allowed === undefined ? undefined : new Set(wishes.allowed) },
      };
      const [node = self] = places(own(), withStarting(), job, views().map(withSent), nothingUnderWay, now());
      if (node === self) {
        starting.set(job.id, job);
        timers.after(unseen, () => starting.delete(job.id));
      } else {
        count(node, 1);
        timers.after(unseen, () => count(node, -1));
      }
      return node;
    },
    admit({ home }) {
      const { flags } = own();
      if (home === self || !(flags.block || flags.expel)) return;
      throw new FarmError('job.refused', `node ${self} takes no jobs of other nodes`, 'somebody sits there, or mosctl noblock there allows them');
    },
  };
}
