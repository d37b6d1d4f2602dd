// Probes one of a farm's networks, in the name of its nodes.
import type { Farm, Network } from '../../config/farm.ts';
import { isOnForeignNetwork, type NicAddresses } from '../address-advice.ts';
import type { DhcpProbe } from './offers.ts';
import { probeDhcp } from './probe.ts';

export interface FarmActivity {
  readonly serving: boolean;
  /** The names of the nodes that are up. */
  readonly runningNodes: ReadonlySet<string>;
}

export async function probeNetwork(
  farm: Farm,
  network: Network,
  nic: NicAddresses | undefined,
  { serving, runningNodes }: FarmActivity,
): Promise<DhcpProbe> {
  const { name, link, server, dhcp } = network;
  const nodes = farm.nodes.flatMap((node) =>
    node.network.name === name && node.mac !== undefined ? [{ node: node.name, mac: node.mac }] : [],
  );
  // Nodes that are off come first, because a simple server may shorten a lease when its holder seems to start again.
  nodes.sort((a, b) => Number(runningNodes.has(a.node)) - Number(runningNodes.has(b.node)));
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
