// Initial job placement for `mosrun -b`, which avoids a later migration (src/agent/openmosix.md 3.3 and 5.3).
import { demandAt, ownMachine } from './balance.ts';
import { addDemand, marginalCost, scaleOf } from './cost.ts';
import type { Job } from './job.ts';
import { machineOf, maxViewAgeMs, type NodeView } from './node-view.ts';
import type { LocalNode, PendingMigrations } from './situation.ts';

/**
 * Returns the nodes to offer the job to, cheapest first and ending with this node; each runs `admit`. No stability
 * margin applies, since there is nothing to freeze. Ties stay local.
 */
export function rankStartNodes(
  own: LocalNode,
  jobs: readonly Job[],
  job: Job,
  views: readonly NodeView[],
  underWay: PendingMigrations,
  now: number,
): readonly number[] {
  const meanLoad = views.reduce((total, view) => total + view.load, 0) / Math.max(1, views.length);
  const self = underWay.arriving.reduce((machine, demand) => addDemand(machine, demand), ownMachine(own, jobs));
  const others = views
    .filter(
      ({ id, age, flags }) =>
        id !== own.id && age <= maxViewAgeMs && !flags.block && !flags.expel && (job.allowed?.has(id) ?? true),
    )
    .filter(({ id }) => now >= (underWay.refused.get(id) ?? now))
    .map((view) => machineOf(view, meanLoad));
  const scale = scaleOf(views.length + 1, [self, ...others]);
  const priced = [self, ...(job.locked ? [] : others)].map((machine) => ({
    id: machine.id,
    price: marginalCost(machine, demandAt(job, machine.id), scale),
  }));
  const here = priced.find(({ id }) => id === own.id)?.price ?? 0;
  return priced
    .filter(({ id, price }) => id === own.id || (price < here && price < Number.POSITIVE_INFINITY))
    .sort((a, b) => a.price - b.price)
    .map(({ id }) => id);
}
