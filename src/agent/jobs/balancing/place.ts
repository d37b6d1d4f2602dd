// Chooses the node where a new job of this home begins.

import type { Job } from '../../../cluster/balancing/job.ts';
import type { NodeView } from '../../../cluster/balancing/node-view.ts';
import { places } from '../../../cluster/balancing/placement.ts';
import { nothingUnderWay } from '../../../cluster/balancing/situation.ts';
import { standardSpeed } from '../../../cluster/load.ts';
import type { JobSpec } from '../../../cluster/messages/job-spec.ts';
import type { Wishes } from '../../../cluster/messages/luggage.ts';
import type { ThisNode } from '../job/this-node.ts';
import type { Scene } from './own.ts';

/**
 * Time until a new job shows in the load that its node tells, in milliseconds: the job has to start and to be measured, and gossip has to arrive. Until then the
 * job is added to the load of its node here.
 */
const unseen = 10_000;

/** Returns a function that chooses the node for a new job, among those that its user allows. */
export function placer({ self, now }: Pick<ThisNode, 'self' | 'now'>, scene: Scene): (spec: JobSpec, wishes: Wishes) => number {
  /** The jobs that were placed a moment ago. */
  let placed: readonly { readonly job: Job; readonly node: number }[] = [];

  const withPlaced = (view: NodeView): NodeView => {
    const count = placed.filter(({ node }) => node === view.id).length;
    return count === 0 ? view : { ...view, load: view.load + (count * 100 * standardSpeed) / (view.cpus * view.speed) };
  };

  return ({ id }, wishes) => {
    const here = scene.jobs();
    placed = placed.filter(({ job }) => now() - job.since < unseen && !here.some((each) => each.id === job.id));
    const starting = placed.filter(({ node }) => node === self).map(({ job }) => job);
    const job: Job = {
      id,
      home: self,
      cpu: 1,
      memory: 0,
      dirtyRate: 0,
      traffic: { node: self, ratio: 0 },
      used: 0,
      since: now(),
      moves: 0,
      left: [],
      locked: false,
      cantMove: [],
      recalled: false,
      allowed: wishes.allowed === undefined ? undefined : new Set(wishes.allowed),
    };
    const [node = self] = places(scene.own(), [...here, ...starting], job, scene.views().map(withPlaced), nothingUnderWay, now());
    placed = [...placed, { job, node }];
    return node;
  };
}
