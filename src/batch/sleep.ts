// Carries out Slurm's orders to switch nodes on and off, and keeps nodes awake that are used outside of the queue.
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expandNames } from '../farm/config/host-range.ts';
import type { NodeStatus } from '../farm/machines/status.ts';
import { readFiles } from './kept-files.ts';
import { reports } from './node-states.ts';

export interface PowerOrder {
  readonly order: 'on' | 'off';
  readonly nodes: readonly string[];
}

/** The part of a processor from which a node counts as busy. */
const busyLoad = 0.5;

/** Returns true if somebody is logged in on the node, or a program runs there: Slurm knows of neither. */
export function isUsed(status: NodeStatus): boolean {
  const { agent, cluster } = status;
  const { guests = 0, cpus = 1, measures } = cluster?.facts ?? {};
  return reports(status) && ((agent?.loggedIn ?? 0) > 0 || guests > 0 || (measures?.utilization ?? 0) * cpus > busyLoad);
}

/** Returns the orders that slurmctld has left in `directory`, and removes them. Only the last order for a node counts. */
export function takeOrders(directory: string): readonly PowerOrder[] {
  const last = new Map<string, string | undefined>();
  for (const [name, text] of readFiles(directory)) {
    rmSync(join(directory, name));
    const [order, list = ''] = text.trim().split(' ');
    // Slurm writes `n[1-3,7],gpu1`: only the commas outside of brackets part the names.
    for (const node of list.split(/,(?![^[]*\])/).flatMap(expandNames)) last.set(node, order);
  }
  return (['on', 'off'] as const).map((order) => ({ order, nodes: [...last.keys()].filter((node) => last.get(node) === order) }));
}
