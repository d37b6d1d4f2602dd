// Keeps the latest news about each cluster node, from the reports in which nodes tell of each other. Pure.
import type { Facts } from '../../cluster/entry.ts';
import type { MemberState } from '../../cluster/members.ts';
import type { SeenMember } from '../../cluster/messages/server/report.ts';
import type { MonitorNode } from '../../cluster/monitor.ts';

export interface ClusterWord {
  readonly state: MemberState;
  /** Time at which the node sent these facts, in milliseconds since the epoch. */
  readonly saidAt: number;
  readonly facts: Facts;
}

/** Milliseconds by which news may seem older than the known ones and still replace them: reports have ages in tenths of a second, and the state may be new. */
const tolerance = 1000;

export class ClusterView {
  private readonly words = new Map<number, ClusterWord>();

  take(seen: readonly SeenMember[], now: number): void {
    for (const { id, state, age, facts } of seen) {
      const saidAt = now - age * 1000;
      const known = this.words.get(id);
      if (known === undefined || saidAt >= known.saidAt - tolerance) this.words.set(id, { state, saidAt, facts });
    }
  }

  of(id: number): ClusterWord | undefined {
    return this.words.get(id);
  }
}

const conditions = { alive: 'up', suspect: 'suspect', dead: 'down', left: 'left', unknown: 'unknown' } as const;

/** Returns a node for mosmon's screen. Nodes that the cluster does not know, and nodes that have stopped reporting, are down. */
export function monitorNode(id: number, word: ClusterWord | undefined, reports: boolean): MonitorNode {
  const { measures, speed = 0, cpus = 0 } = word?.facts ?? {};
  const status = word === undefined ? 'unknown' : word.state === 'alive' && !reports ? 'down' : conditions[word.state];
  return { id, status, speed, cpus, load: measures?.load ?? 0, memory: measures?.memory ?? nothing, pressure: measures?.pressure ?? { memory: 0 } };
}

const nothing = { total: 0, free: 0, usable: 0 };
