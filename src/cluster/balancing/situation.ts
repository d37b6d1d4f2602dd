// The situation in which a node decides: its own jobs, and the nodes that may be asked to take one.

import type { AdminFlags } from '../entry.ts';
import type { Demand, Machine, Scale } from './cost.ts';
import type { Job } from './job.ts';
import type { MoveRates } from './move-time.ts';
import { machineOf, type NodeView, viewAgeMax } from './node-view.ts';

/** This node, as it has measured itself, without gossip in between. */
export interface Own {
  readonly id: number;
  readonly flags: AdminFlags;
  readonly cpus: number;
  readonly speed: number;
  /** Processors that programs other than jobs want: the programs that the owner runs without mosrun. */
  readonly background: number;
  /** Bytes of memory, with all jobs that are here. `usable` is negative if memory is short: free memory is below the node's own part by that much. */
  readonly memory: { readonly total: number; readonly usable: number };
  /** Memory pressure: PSI `some avg10`, in percent. */
  readonly memoryPressure: number;
  /** Measured speed of moves from this node. */
  readonly rates: MoveRates;
}

/** Moves that have been agreed on or offered: the rules count them as done. */
export interface UnderWay {
  readonly leaving: readonly { readonly job: string; readonly to: number }[];
  readonly arriving: readonly (Demand & { readonly from: number })[];
  /** Nodes that have refused a job, with the time until which they are not asked again, in milliseconds. */
  readonly refused: ReadonlyMap<number, number>;
}

export const nothingUnderWay: UnderWay = { leaving: [], arriving: [], refused: new Map() };

export const moveReasons = ['bring', 'expel', 'memory', 'owner', 'slower', 'cost', 'asked'] as const;

/** Reason of a move; `asked` is `migrate PID NODE`, the others come from these rules. */
export type MoveReason = (typeof moveReasons)[number];

export type Decision =
  | { readonly kind: 'move'; readonly job: string; readonly to: number; readonly reason: MoveReason }
  /** `no-job`: no job may move. `no-node`: no node is known that might take one. `settled`: no move would be an improvement. */
  | { readonly kind: 'stay'; readonly why: 'no-job' | 'no-node' | 'settled' };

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
