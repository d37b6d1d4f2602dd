// Probes one of a farm's networks, in the name of its nodes.
import type { Farm, Network } from '../../config/farm.ts';
import type { NodeStatus } from '../../nodes/machines/status-response.ts';
import { isOnForeignNetwork, type NicAddresses } from '../network/address-advice.ts';
import type { DhcpProbe } from './offers.ts';
import { probeDhcp } from './probe.ts';

export interface FarmActivity {
  readonly serving: boolean;
  readonly nodes: readonly Pick<NodeStatus, 'name' | 'stage' | 'problem'>[];
}

/**
 * Returns the names of the nodes, first those whose answer tells most: stuck ones, then those that have never booted.
 * Running nodes come last, because a simple server may shorten a lease when its holder seems to start again.
 */
export function askingOrder({ serving, nodes }: FarmActivity): readonly string[] {
  const rank = ({ stage, problem }: FarmActivity['nodes'][number]): number => {
    if (serving && stage === 'up') return 4;
    if (problem?.cause !== undefined) return 0;
    if (stage === 'failed') return 1;
    return stage === 'off' ? 2 : 3;
  };
  return [...nodes].sort((a, b) => rank(a) - rank(b)).map(({ name }) => name);
}

export async function probeNetwork(
  farm: Farm,
  network: Network,
  nic: NicAddresses | undefined,
  activity: FarmActivity,
): Promise<DhcpProbe> {
  const { name, link, server, dhcp } = network;
  const { serving } = activity;
  const runningNodes = new Set(activity.nodes.flatMap((node) => (serving && node.stage === 'up' ? [node.name] : [])));
  const nodes = farm.nodes.flatMap((node) =>
    node.network.name === name && node.mac !== undefined ? [{ node: node.name, mac: node.mac }] : [],
  );
  const places = new Map(askingOrder(activity).map((node, place) => [node, place]));
  nodes.sort((a, b) => (places.get(a.node) ?? places.size) - (places.get(b.node) ?? places.size));
  // On a standby, the address belongs to the active server.
  const hasAddress = nic?.addresses.some(({ address }) => address === server) === true;
  const isOwnNetwork = dhcp === 'full' && (nic === undefined || !isOnForeignNetwork(nic));
  const probe = await probeDhcp({
    nic: link.interface,
    server,
    nodes,
    isServedByFarm: dhcp !== 'off' && (serving || (isOwnNetwork && !hasAddress)),
    expectsServer: !isOwnNetwork,
    endsAtFirstServer: false,
  });
  return probe.kind === 'heard'
    ? { ...probe, hasRunningNode: nodes.some(({ node }) => runningNodes.has(node)) }
    : probe;
}
