// The situation in which a node decides: its own jobs, and the nodes that may be asked to take one.
import type { Own, UnderWay } from './balance.ts';
import type { Machine, Scale } from './cost.ts';
import type { Job } from './job.ts';
import { machineOf, type NodeView, viewAgeMax } from './node-view.ts';

/** Time that a job does not go back to a node that it has left, in milliseconds. */
const returnAfter = 300_000;

export interface Situation {
  readonly own: Own;
  /** This node with the jobs that arrive, and without the jobs that leave. */
  readonly self: Machine;
  readonly movable: readonly Job[];
  readonly targets: readonly Target[];
  readonly scale: Scale;
  readonly underWay: UnderWay;
  readonly now: number;
}

export interface Target {
  readonly view: NodeView;
  readonly machine: Machine;
}

/** Returns the nodes that may be asked: they are known, their news is fresh, they have not refused lately, and no other move with them is under way. */
export function targetsOf(own: Own, views: readonly NodeView[], underWay: UnderWay, now: number): readonly Target[] {
  const busy = pairs(underWay);
  const meanLoad = views.reduce((total, view) => total + view.load, 0) / Math.max(1, views.length);
  return views
    .filter(({ id, age }) => id !== own.id && age <= viewAgeMax && !busy.has(id) && now >= (underWay.refused.get(id) ?? now))
    .map((view) => ({ view, machine: machineOf(view, meanLoad) }));
}

export function pairs({ leaving, arriving }: UnderWay): ReadonlySet<number> {
  return new Set([...leaving.map(({ to }) => to), ...arriving.map(({ from }) => from)]);
}

/** Returns true if `target` takes guests, and this job in particular. A blocked node still takes its own jobs home. */
export function open(job: Job, { view: { id, flags } }: Target): boolean {
  if (id === job.home) return true;
  return !flags.block && !flags.expel && (job.allowed?.has(id) ?? true);
}

export function comesBack(job: Job, to: number, now: number): boolean {
  return job.left.some(({ node, at }) => node === to && now - at < returnAfter);
}
