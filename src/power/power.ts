// Runs a power command on many nodes, each by its configured method.
import type { Mac } from '../base/addresses.ts';
import { inParallel } from '../base/in-parallel.ts';
import type { AgentPowerRequest } from '../cluster/messages/server/power.ts';
import { failedOutcome, type PowerCommand, type PowerOutcome } from './command.ts';
import { missingSettings } from './controller.ts';
import { powerByIpmi } from './ipmi.ts';
import { powerByRedfish } from './redfish.ts';
import type { Power } from './setting.ts';
import { staggerIntervalMs, turnTaker } from './stagger.ts';
import { type WakeNetwork, wake } from './wake.ts';

/** The properties of a node that power control needs. */
interface PowerTarget {
  readonly name: string;
  readonly network: WakeNetwork;
  readonly profile: { readonly power: Power };
}

export interface PowerResult {
  readonly node: string;
  readonly by: Power['kind'] | 'agent';
  readonly outcome: PowerOutcome;
}

/** A node's configured or observed MAC addresses, and whether its agent reports. */
export interface ObservedNode {
  readonly macs: readonly Mac[];
  readonly reports: boolean;
  /** Throws if the agent does not reply. */
  readonly runOnAgent: (program: AgentPowerRequest['program']) => Promise<unknown>;
}

export interface PowerPace {
  /** The time between two machines that are switched on. Default: `staggerIntervalMs`. */
  readonly intervalMs?: number | undefined;
  /** Makes the command reject instead of waiting for the next machine's turn. */
  readonly signal?: AbortSignal;
}

/** The most nodes that are switched at once. Each node needs an ipmitool process. */
const maxConcurrentNodes = 32;

export function runPowerCommand<Node extends PowerTarget>(
  nodes: readonly Node[],
  command: PowerCommand | 'restart',
  directory: string,
  seen: (node: Node) => ObservedNode,
  { intervalMs = staggerIntervalMs(nodes.length), signal }: PowerPace = {},
): Promise<readonly PowerResult[]> {
  const takeTurn = turnTaker(intervalMs, signal);
  return inParallel(nodes, maxConcurrentNodes, async (node) => {
    const { power } = node.profile;
    const known = seen(node);
    const missing = missingSettings(power);
    if (command === 'on' ? !known.reports : command === 'cycle' && power.kind !== 'wol') await takeTurn();
    const hasBmc = power.kind !== 'wol' && missing === undefined;
    const hasOnlyAgent = !hasBmc && known.reports;
    if (command === 'restart' || (command === 'shutdown' && hasOnlyAgent)) {
      return { node: node.name, by: 'agent', outcome: await powerByAgent(node, command, known) };
    }
    const worksWithoutBmc = command === 'status' || (command === 'on' && known.macs.length > 0);
    if (missing !== undefined && worksWithoutBmc) {
      const outcome = await powerByWake(node, command, known).catch(failedOutcome);
      const explained = outcome.kind === 'failed' ? outcome : { ...outcome, detail: `${outcome.detail}; ${missing}` };
      return { node: node.name, by: 'wol', outcome: explained };
    }
    return { node: node.name, by: power.kind, outcome: await outcomeFor(node, command, directory, known) };
  });
}

async function powerByAgent(
  { name }: PowerTarget,
  command: 'restart' | 'shutdown',
  { reports, runOnAgent }: ObservedNode,
): Promise<PowerOutcome> {
  if (!reports) return notReportingOutcome(name);
  try {
    const program = command === 'restart' ? 'reboot' : 'poweroff';
    await runOnAgent(program);
    return agentToldOutcome(program);
  } catch (error) {
    return failedOutcome(error);
  }
}

export function notReportingOutcome(name: string): PowerOutcome {
  return { kind: 'failed', reason: 'its agent does not report', remedy: `if it is off: farm power on ${name}` };
}

export function agentToldOutcome(program: AgentPowerRequest['program']): PowerOutcome {
  return { kind: 'told', detail: program === 'reboot' ? 'it restarts' : 'it shuts down' };
}

async function outcomeFor(
  node: PowerTarget,
  command: PowerCommand,
  directory: string,
  seen: ObservedNode,
): Promise<PowerOutcome> {
  const { power } = node.profile;
  try {
    switch (power.kind) {
      case 'wol':
        return await powerByWake(node, command, seen);
      case 'ipmi':
        return await powerByIpmi(power, command, directory);
      case 'redfish':
        return await powerByRedfish(power, command, directory);
    }
  } catch (error) {
    return failedOutcome(error);
  }
}

async function powerByWake(
  node: PowerTarget,
  command: PowerCommand,
  { macs, reports }: ObservedNode,
): Promise<PowerOutcome> {
  if (command === 'status') {
    // A silent node may be hung rather than off.
    return reports
      ? { kind: 'state', state: 'on', detail: 'its agent reports' }
      : { kind: 'state', state: 'unknown', detail: 'its agent does not report' };
  }
  if (command !== 'on') {
    const orderly = command === 'cycle' ? `restart ${node.name}` : `off ${node.name} --soft`;
    const remedy = `if the node is running, use: farm power ${orderly}; or give it \`power: ipmi\` or \`redfish\` in farm.yaml`;
    return { kind: 'failed', reason: 'Wake-on-LAN can only switch a node on', remedy };
  }
  if (macs.length === 0)
    return {
      kind: 'failed',
      reason: 'the MAC address of its NIC is not known',
      remedy: `farm node set ${node.name} mac=MAC`,
    };
  // Possibly only one NIC supports Wake-on-LAN.
  for (const mac of macs) await wake(mac, node.network);
  const { link } = node.network;
  const way =
    link.kind === 'direct' ? `on ${link.interface}` : 'through the router, which has to pass directed broadcasts';
  return { kind: 'told', detail: `magic packet to ${macs.join(', ')} ${way}` };
}
