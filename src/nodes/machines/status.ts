// Builds the data for `farm status`: nodes with their boot stage, and unknown machines.

import type { AgentReport } from '../../cluster/messages/server/report.ts';
import { type Farm, macsOf, type Node } from '../../config/farm.ts';
import type { DamagedImage } from '../../image/manifest.ts';
import type { OverlayProblem } from '../../overlays/farm-overlay.ts';
import { isSilent, type SeenMachine } from './observed.ts';
import { refusedLoaderOf } from './refused-loaders.ts';
import type { AgentSummary, MemberReport, NodeStatus, Problem, readStatus } from './status-response.ts';

export interface StatusProblem extends Problem {
  readonly check: string;
  readonly isUrgent?: true;
  /** True if a feature's paragraph in `farm status` says the same at greater length. */
  readonly hasParagraph?: true;
  /** The nodes that the reason names. */
  readonly nodes?: readonly string[];
}

/** Long work of the server, such as a roll-out, in the words of its command. */
export interface Activity {
  readonly message: string;
  readonly hint?: string | undefined;
  readonly startedAt: number;
  readonly isOver: boolean;
  /** The nodes that take part, by what they do or wait for. */
  readonly groups: readonly ActivityGroup[];
}

export interface ActivityGroup {
  readonly text: string;
  /** `blocking` means that these nodes hold the work up, and `idle` that it is not their turn. */
  readonly state: 'idle' | 'working' | 'blocking' | 'done';
  readonly nodes: readonly string[];
}

/** A server's response, with the fields that commands pass on without checking them. */
export interface FarmStatus extends ReturnType<typeof readStatus> {
  /** With the fields that features add. */
  readonly nodes: readonly NodeStatus[];
  /** Overlay files that the running server found unusable for some or all nodes. */
  readonly faults?: readonly OverlayProblem[];
  /** Present while the running server rejects farm.yaml. */
  readonly configRejected?: boolean;
  /** Images that nodes cannot boot; absent if no server runs. */
  readonly damagedImages?: readonly DamagedImage[];
  /** The problems that a running server and its features have found. `farm status` begins with the urgent ones. */
  readonly problems?: readonly StatusProblem[];
  /** Messages about long work of the server that needs no attention. */
  readonly activities?: readonly string[];
  /** Messages about skipped lines of `state/observed`; only when no server runs. */
  readonly damaged?: readonly string[];
}

/** The reports of agents about their own node, and about the other nodes. */
export interface AgentReports {
  readonly reports: ReadonlyMap<string, AgentReport>;
  readonly memberReport: (id: number) => MemberReport | undefined;
}

export const noAgentReports: AgentReports = { reports: new Map(), memberReport: () => undefined };

/** How long a node may need its root after the server last heard of it, while it starts or shuts down. */
const rootUseMs: Partial<Record<NodeStatus['stage'], number>> = {
  root: 120_000,
  agent: Number.POSITIVE_INFINITY,
  up: Number.POSITIVE_INFINITY,
  leaving: 30_000,
  // A switch may be restarting.
  silent: 300_000,
};

/** Returns true if the node would hang without its server. */
export function usesItsRoot({ stage, lastSeen = 0 }: NodeStatus, now: number): boolean {
  return now - lastSeen < (rootUseMs[stage] ?? Number.NEGATIVE_INFINITY);
}

export function farmStatus(
  farm: Farm,
  machines: readonly SeenMachine[],
  { reports, memberReport }: AgentReports,
  serving: boolean,
  now: number,
): FarmStatus {
  const machineOf = machinesOf(farm, machines);
  const known = new Set(
    farm.nodes.flatMap((node) => (node.mac === undefined ? (machineOf(node)?.mac ?? []) : macsOf(node))),
  );
  return {
    farm: farm.name,
    serving,
    nodes: farm.nodes.map((node) => {
      const { name, id, address } = node;
      const machine = machineOf(node);
      const mac = node.mac ?? machine?.mac;
      if (machine === undefined || machine.stage === 'seen') return { name, id, mac, address, stage: 'off' };
      const { since, lastSeen, bootedAt, reached, detail, hasLostPower } = machine;
      const stage = isSilent(machine, now) ? 'silent' : machine.stage;
      // No spread here: the web UI polls this every second, for all nodes.
      return {
        name,
        id,
        mac,
        address,
        stage,
        detail,
        hasLostPower,
        since,
        lastSeen,
        bootedAt,
        reached,
        agent: summary(reports.get(name)),
        cluster: memberReport(id),
        problem: refusedLoaderOf(farm, node, machine, now),
      };
    }),
    unknown: machines
      .filter(({ mac }) => !known.has(mac))
      .sort((a, b) => b.lastSeen - a.lastSeen)
      .map(({ mac, detail, lastSeen }) => ({ mac, detail, lastSeen })),
  };
}

/**
 * Returns a lookup from node to observed machine: by most recently seen MAC address, or by IP address among
 * unregistered NICs.
 */
function machinesOf(farm: Farm, machines: readonly SeenMachine[]): (node: Node) => SeenMachine | undefined {
  const byMac = new Map(machines.map((machine) => [machine.mac, machine]));
  const registered = new Set(farm.nodes.flatMap(macsOf));
  const unregistered = machines
    .filter(({ mac, stage }) => stage !== 'seen' && !registered.has(mac))
    .sort((a, b) => a.lastSeen - b.lastSeen);
  const byAddress = new Map(unregistered.map((machine) => [machine.address, machine]));
  return (node) => {
    if (node.mac === undefined) return byAddress.get(node.address);
    if (node.otherMacs === undefined) return byMac.get(node.mac);
    const booted = macsOf(node).flatMap((nic) => byMac.get(nic) ?? []);
    return booted.reduce<SeenMachine | undefined>(
      (last, machine) => (last !== undefined && last.lastSeen >= machine.lastSeen ? last : machine),
      undefined,
    );
  };
}

function summary(report: AgentReport | undefined): AgentSummary | undefined {
  if (report === undefined) return undefined;
  const {
    name: hostname,
    id,
    load,
    cpus,
    memory,
    uptime,
    system,
    failedUnits,
    linkSpeed,
    takesJobs,
    version,
    counts,
    hardware,
    people,
  } = report;
  return {
    hostname,
    id,
    load,
    cpus,
    memory,
    uptime,
    system,
    failedUnits,
    linkSpeed,
    takesJobs,
    version,
    counts,
    hardware,
    protocol: report.protocol,
    image: report.image,
    missingMounts: report.missingMounts,
    lackingDevices: report.lackingDevices,
    lacksCriu: report.lacksCriu,
    loggedIn: people.length,
    uses: report.uses,
  };
}

/** Returns true while the node's agent sends reports. */
export function isReporting(node: Pick<NodeStatus, 'stage'> | undefined): boolean {
  return node?.stage === 'agent' || node?.stage === 'up';
}
