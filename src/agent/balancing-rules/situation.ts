// Inputs to a balancing decision: local jobs and candidate target nodes.

import type { AdminFlags } from '../../cluster/entry.ts';
import type { CostScale, Demand, Machine } from './cost.ts';
import type { Job } from './job.ts';
import type { MoveRates } from './migration-time.ts';
import { machineOf, maxViewAgeMs, type NodeView } from './node-view.ts';

/** This node's own measurements. */
export interface LocalNode {
  readonly id: number;
  readonly flags: AdminFlags;
  readonly cpus: number;
  readonly speed: number;
  /** CPU demand of programs that the owner runs without mosrun. */
  readonly background: number;
  /** In bytes, counting all local jobs. `usable` is negative when free memory is below the node's reserve. */
  readonly memory: { readonly total: number; readonly usable: number };
  /** Memory pressure: PSI `some avg10`, in percent. */
  readonly memoryPressure: number;
  /** Measured outgoing migration rates. */
  readonly rates: MoveRates;
}

/** Decides how closely a node looks at its ordinary processes. */
export interface HomeState {
  /** Above this demand in CPUs, processes wait for each other. */
  readonly crowdedCpus: number;
  /** True if that demand has just been exceeded. */
  readonly isCrowded: boolean;
  /** Ordinary processes are using CPU time. */
  readonly isComputing: boolean;
  /** They wait for CPUs, while another node has an idle one. */
  readonly isOverloaded: boolean;
  readonly isShortOfMemory: boolean;
}

/** Migrations offered or accepted. The rules treat them as complete. */
export interface PendingMigrations {
  readonly leaving: readonly { readonly job: string; readonly to: number }[];
  readonly arriving: readonly (Demand & { readonly from: number })[];
  /** For each node that refused a job, the earliest retry time in milliseconds. */
  readonly refused: ReadonlyMap<number, number>;
}

export const noPendingMigrations: PendingMigrations = { leaving: [], arriving: [], refused: new Map() };

export const moveReasons = ['bring', 'expel', 'memory', 'owner', 'slower', 'cost', 'asked'] as const;

/** `asked` is a manual `migrate PID NODE`; the others come from these rules. */
export type MoveReason = (typeof moveReasons)[number];

export type Decision =
  | { readonly kind: 'move'; readonly job: string; readonly to: number; readonly reason: MoveReason }
  /** `no-job`: no job may migrate. `no-node`: no known target. `settled`: no migration would help. */
  | { readonly kind: 'stay'; readonly why: 'no-job' | 'no-node' | 'settled' };

/** How long a job avoids a node it has left. */
const returnCooldownMs = 300_000;

export interface Situation {
  readonly own: LocalNode;
  /** This node, counting incoming jobs but not outgoing ones. */
  readonly self: Machine;
  readonly movable: readonly Job[];
  readonly targets: readonly Target[];
  readonly scale: CostScale;
  readonly underWay: PendingMigrations;
  readonly now: number;
}

export interface Target {
  readonly view: NodeView;
  readonly machine: Machine;
}

/** Returns nodes with fresh gossip, no recent refusal and no migration in progress with this node. */
export function targetsOf(
  own: LocalNode,
  views: readonly NodeView[],
  underWay: PendingMigrations,
  now: number,
): readonly Target[] {
  const busy = busyPeers(underWay);
  const meanLoad = views.reduce((total, view) => total + view.load, 0) / Math.max(1, views.length);
  return views
    .filter(
      ({ id, age }) =>
        id !== own.id && age <= maxViewAgeMs && !busy.has(id) && now >= (underWay.refused.get(id) ?? now),
    )
    .map((view) => ({ view, machine: machineOf(view, meanLoad) }));
}

export function busyPeers({ leaving, arriving }: PendingMigrations): ReadonlySet<number> {
  return new Set([...leaving.map(({ to }) => to), ...arriving.map(({ from }) => from)]);
}

/** A blocked node still accepts its own jobs. */
export function acceptsJob(job: Job, { view: { id, flags } }: Target): boolean {
  if (id === job.home) return true;
  return !flags.block && !flags.expel && !job.avoided?.has(id) && (job.allowed?.has(id) ?? true);
}

export function recentlyLeft(job: Job, to: number, now: number): boolean {
  return job.left.some(({ node, at }) => node === to && now - at < returnCooldownMs);
}
