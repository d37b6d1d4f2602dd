// Makes the status of a farm, for `farm status`: all nodes with their stage, and the machines that are no nodes.

import type { AgentReport } from '../../cluster/messages/server/report.ts';
import type { DamagedImage } from '../../image/built.ts';
import { cardsOf, type Farm, type Node } from '../config/farm.ts';
import type { OverlayFault } from '../published/farm-overlay.ts';
import type { ClusterWord } from './cluster-view.ts';
import { isSilent, type SeenMachine } from './observed.ts';

/** The part of an agent's report that the status shows. */
export interface AgentSummary extends Pick<AgentReport, 'id' | 'load' | 'cpus' | 'memory' | 'uptime' | 'system' | 'version' | 'counts'> {
  readonly hostname: string;
  readonly failedUnits?: AgentReport['failedUnits'];
  readonly linkSpeed?: AgentReport['linkSpeed'];
  readonly takesJobs?: AgentReport['takesJobs'];
  readonly hardware?: AgentReport['hardware'];
  /** Number of people who are logged in. */
  readonly loggedIn?: number | undefined;
}

/** The status of one node. Times are in milliseconds since the epoch. */
export interface NodeStatus {
  readonly name: string;
  readonly id: number;
  /** The MAC address of farm.yaml, or else of the card with which the node asked last; undefined before that. */
  readonly mac?: string | undefined;
  readonly address: string;
  /** `off` if the node was never seen, `silent` if its agent has stopped reporting, or the stage of its boot. */
  readonly stage: 'off' | 'silent' | SeenMachine['stage'];
  readonly detail?: string | undefined;
  readonly since?: number | undefined;
  readonly lastSeen?: number | undefined;
  readonly bootedAt?: number | undefined;
  /** Time at which this boot reached each stage. */
  readonly reached?: SeenMachine['reached'];
  readonly agent?: AgentSummary | undefined;
  /** News of the other nodes about this one. */
  readonly cluster?: ClusterWord | undefined;
}

export interface Stranger {
  readonly mac: string;
  readonly detail?: string | undefined;
  readonly lastSeen: number;
}

export interface FarmStatus {
  readonly farm: string;
  readonly serving: boolean;
  readonly nodes: readonly NodeStatus[];
  /** Machines that asked for an address and are no nodes, the last seen first. */
  readonly unknown: readonly Stranger[];
  /** Files of the overlays that the running server cannot use, or not for all nodes. */
  readonly faults?: readonly OverlayFault[];
  /** Images that nodes cannot boot; absent if no server runs. */
  readonly damagedImages?: readonly DamagedImage[];
  /** Sentences about damaged lines of `state/observed`, which were left out. Only if no server runs. */
  readonly damaged?: readonly string[];
}

/** The reports of agents about their own node, and about the other nodes. */
export interface Told {
  readonly reports: ReadonlyMap<string, AgentReport>;
  readonly word: (id: number) => ClusterWord | undefined;
}

export const nothingTold: Told = { reports: new Map(), word: () => undefined };

export function farmStatus(farm: Farm, machines: readonly SeenMachine[], { reports, word }: Told, serving: boolean, now: number): FarmStatus {
  const machineOf = machinesOf(farm, machines);
  const known = new Set(farm.nodes.flatMap((node) => (node.mac === undefined ? (machineOf(node)?.mac ?? []) : cardsOf(node))));
  return {
    farm: farm.name,
    serving,
    nodes: farm.nodes.map((node) => {
      const { name, id, address } = node;
      const machine = machineOf(node);
      const mac = node.mac ?? machine?.mac;
      if (machine === undefined || machine.stage === 'seen') return { name, id, mac, address, stage: 'off' };
      const { since, lastSeen, bootedAt, reached, detail } = machine;
      const stage = isSilent(machine, now) ? 'silent' : machine.stage;
      // The page asks every second, and Node.js 20 takes several times as long for an object that begins with a spread.
      return { name, id, mac, address, stage, detail, since, lastSeen, bootedAt, reached, agent: summary(reports.get(name)), cluster: word(id) };
    }),
    unknown: machines
      .filter(({ mac }) => !known.has(mac))
      .sort((a, b) => b.lastSeen - a.lastSeen)
      .map(({ mac, detail, lastSeen }) => ({ mac, detail, lastSeen })),
  };
}

/** Returns a function that finds the seen machine of a node: by the node's MAC address, of several the one seen last, or by its address if no other node has that card. */
function machinesOf(farm: Farm, machines: readonly SeenMachine[]): (node: Node) => SeenMachine | undefined {
  const byMac = new Map(machines.map((machine) => [machine.mac, machine]));
  const registered = new Set(farm.nodes.flatMap(cardsOf));
  const guests = machines.filter(({ mac, stage }) => stage !== 'seen' && !registered.has(mac)).sort((a, b) => a.lastSeen - b.lastSeen);
  const byAddress = new Map(guests.map((machine) => [machine.address, machine]));
  return (node) => {
    if (node.mac === undefined) return byAddress.get(node.address);
    if (node.otherMacs === undefined) return byMac.get(node.mac);
    const booted = cardsOf(node).flatMap((card) => byMac.get(card) ?? []);
    return booted.reduce<SeenMachine | undefined>((last, machine) => (last !== undefined && last.lastSeen >= machine.lastSeen ? last : machine), undefined);
  };
}

function summary(report: AgentReport | undefined): AgentSummary | undefined {
  if (report === undefined) return undefined;
  const { name: hostname, id, load, cpus, memory, uptime, system, failedUnits, linkSpeed, takesJobs, version, counts, hardware, people } = report;
  return { hostname, id, load, cpus, memory, uptime, system, failedUnits, linkSpeed, takesJobs, version, counts, hardware, loggedIn: people?.length };
}
