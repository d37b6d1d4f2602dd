// Switches many nodes at once, each in the way that farm.yaml says, and reports the outcome for each.
import type { Mac } from '../base/addresses.ts';
import { inParallel } from '../base/in-parallel.ts';
import type { PowerQuestion } from '../cluster/messages/server/power.ts';
import { orderByIpmi } from './ipmi.ts';
import { failedBy, type PowerOrder, type PowerOutcome } from './order.ts';
import { orderByRedfish } from './redfish.ts';
import type { Power } from './setting.ts';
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

/** Observations about a node: its cards, from farm.yaml or else as they were seen, and if its agent reports. */
export interface Seen {
  readonly cards: readonly Mac[];
  readonly reports: boolean;
  /** Has the node's agent run the program. Throws if the agent does not answer. */
  readonly tellAgent: (program: PowerQuestion['program']) => Promise<unknown>;
}

/** Number of nodes that are switched at once: ipmitool is a process for each, and a rack that starts in one instant trips its fuse. */
const atOnce = 32;

export function orderPower<Node extends PowerTarget>(
  nodes: readonly Node[],
  order: PowerOrder | 'restart',
  directory: string,
  seen: (node: Node) => Seen,
): Promise<readonly PowerResult[]> {
  return inParallel(nodes, atOnce, async (node) => {
    const { power } = node.profile;
    const known = seen(node);
    if (order === 'restart' || (order === 'shutdown' && power.kind === 'wol' && known.reports)) {
      return { node: node.name, by: 'agent', outcome: await orderByAgent(node, order, known) };
    }
    return { node: node.name, by: power.kind, outcome: await outcomeFor(node, order, directory, known) };
  });
}

async function orderByAgent({ name }: PowerTarget, order: 'restart' | 'shutdown', { reports, tellAgent }: Seen): Promise<PowerOutcome> {
  if (!reports) return { kind: 'failed', reason: 'its agent does not report', remedy: `if it is off: farm power on ${name}` };
  try {
    await tellAgent(order === 'restart' ? 'reboot' : 'poweroff');
    return { kind: 'told', detail: order === 'restart' ? 'it restarts' : 'it shuts down' };
  } catch (error) {
    return failedBy(error);
  }
}

async function outcomeFor(node: PowerTarget, order: PowerOrder, directory: string, seen: Seen): Promise<PowerOutcome> {
  const { power } = node.profile;
  try {
    switch (power.kind) {
      case 'wol':
        return await orderByWake(node, order, seen);
      case 'ipmi':
        return await orderByIpmi(power, order, directory);
      case 'redfish':
        return await orderByRedfish(power, order, directory);
    }
  } catch (error) {
    return failedBy(error);
  }
}

async function orderByWake(node: PowerTarget, order: PowerOrder, { cards, reports }: Seen): Promise<PowerOutcome> {
  if (order === 'status') {
    return reports ? { kind: 'state', state: 'on', detail: 'its agent reports' } : { kind: 'state', state: 'unknown', detail: 'its agent does not report' };
  }
  if (order !== 'on') {
    const orderly = order === 'cycle' ? `restart ${node.name}` : `off ${node.name} --soft`;
    const remedy = `while its agent reports: farm power ${orderly}; or give it \`power: ipmi\` or \`redfish\` in farm.yaml`;
    return { kind: 'failed', reason: 'Wake-on-LAN can only switch on', remedy };
  }
  if (cards.length === 0) return { kind: 'failed', reason: 'the MAC address of its card is not known', remedy: `farm node set ${node.name} mac=MAC` };
  // Only one of the cards may be able to wake the machine.
  for (const card of cards) await wake(card, node.network);
  const { link } = node.network;
  const way = link.kind === 'direct' ? `on ${link.interface}` : 'through the router, which has to pass directed broadcasts';
  return { kind: 'told', detail: `magic packet to ${cards.join(', ')} ${way}` };
}
