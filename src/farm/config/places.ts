// Answers the DHCP server's question whose machine asks: a node of farm.yaml, a client for a dynamic address, or nobody.

import type { Ipv4, Mac } from '../../base/addresses.ts';
import { startsFromMedium } from '../../dhcp/pxe.ts';
import type { DhcpAsker, DhcpHost, Placement, Pool } from '../../dhcp/questions.ts';
import type { Cards } from './cards.ts';
import { type Farm, type FarmOption, type Network, type Node, reserved } from './farm.ts';
import { isFactoryUuid } from './identifiers.ts';
import { type Registry, relayPortKeys } from './registry.ts';

/** The kinds of identity by which a node is recognised, in the order in which they are tried. */
export type IdentityKind = 'mac' | 'client-id' | 'uuid' | 'relay-port';

export interface Recognised {
  readonly node: Node;
  readonly by: IdentityKind;
}

type Identifiers = Pick<DhcpAsker, 'mac' | 'clientId' | 'uuid' | 'circuitId' | 'remoteId' | 'relay'>;

/**
 * Returns the node that this machine is. The MAC address goes first: a client id differs between a ROM, its loader and the system they start,
 * boards share GUIDs (talos#7694), and any machine can be plugged into a relay's port. So none of these beats a registered card, and a GUID that
 * a factory gave to many boards is not believed if the node's card is known.
 */
export function recognise(registry: Registry, asker: Identifiers): Recognised | undefined {
  const { mac, clientId, uuid, relay } = asker;
  const byMac = mac === undefined ? undefined : registry.byMac.get(mac);
  if (byMac !== undefined) return { node: byMac, by: 'mac' };
  const byClientId = clientId === undefined || registry.byClientId.size === 0 ? undefined : registry.byClientId.get(clientId.toString('hex'));
  if (byClientId !== undefined) return { node: byClientId, by: 'client-id' };
  const byUuid = uuid === undefined ? undefined : registry.byUuid.get(uuid);
  const isAnyBoards = byUuid?.mac !== undefined && isFactoryUuid(uuid ?? '');
  if (byUuid !== undefined && !isAnyBoards) return { node: byUuid, by: 'uuid' };
  if (registry.byRelayPort.size === 0) return undefined;
  for (const key of relayPortKeys(portOf(asker, relay))) {
    const node = registry.byRelayPort.get(key);
    if (node !== undefined) return { node, by: 'relay-port' };
  }
  return undefined;
}

function portOf({ circuitId, remoteId }: Identifiers, relay: Ipv4 | undefined): Parameters<typeof relayPortKeys>[0] {
  return {
    ...(circuitId === undefined ? {} : { circuit: circuitId }),
    ...(remoteId === undefined ? {} : { remote: remoteId }),
    ...(relay === undefined ? {} : { relay }),
  };
}

/** The reason why a stranger gets no answer yet in a network where strangers become nodes. */
export interface Registered {
  readonly reason: 'registering' | 'unknown-machine';
  /** The reason in words, for people. */
  readonly detail: string;
}

/** Notes a stranger that may become a node, and returns the reason for which there is no answer yet. */
export type Register = (asker: DhcpAsker, network: Network) => Registered;

/** Returns the card with which a node was last given its address; undefined if that is not known. */
export type CardInUse = (node: Node) => Mac | undefined;

export interface Questioned {
  readonly farm: Farm;
  readonly registry: Registry;
  readonly cards: Cards;
  readonly register: Register;
  readonly cardInUse: CardInUse;
}

/** Option 60 of the initramfs, which may use another card than the ROM did if that one has no driver or no link. */
const initramfsClass = 'farm-initramfs';

/**
 * Returns the card that has the address of a node already, if an operating system asks on another one. With one address on two cards the node would lose its root.
 * A ROM, a loader and the initramfs get the address on any card: no root hangs on it while they ask.
 */
function cardWithAddress(node: Node, { mac, client }: DhcpAsker, cardInUse: CardInUse): Mac | undefined {
  const boots = client.loader !== 'none' || client.bootp || client.vendorClass === initramfsClass || startsFromMedium(client);
  if (node.otherMacs === undefined || mac === undefined || boots) return undefined;
  const card = cardInUse(node);
  return card === mac ? undefined : card;
}

/** Returns the node's address and options, the pool of dynamic addresses, or the reason why the machine gets nothing. */
export function place(asker: DhcpAsker, { farm, registry, cards, register, cardInUse }: Questioned): Placement {
  const node = recognise(registry, asker)?.node ?? registry.byName.get(cards.nodeOf(asker.mac) ?? '');
  const other = node === undefined ? undefined : cardWithAddress(node, asker, cardInUse);
  if (node !== undefined && other === undefined) {
    if (node.mac === undefined && node.relayPort === undefined && asker.mac !== undefined) cards.note(asker.mac, node.name);
    // The node may ask from another network: the DHCP rules refuse an address that is of no use there, and say so.
    return { kind: 'host', host: nodeHost(farm, node) };
  }
  const network = registry.networkOf(asker.link);
  if (network === undefined) return { kind: 'nobody', reason: 'no-network', detail: `${asker.link} is in none of the farm's networks` };
  const { unknown } = network;
  if (node !== undefined && (unknown.kind !== 'lease' || network.dhcp !== 'full')) {
    return { kind: 'nobody', reason: 'second-card', detail: `${node.name} has its address on its card ${other}, and an operating system gets no other here` };
  }
  if (unknown.kind === 'ignore' || network.dhcp !== 'full') return { kind: 'nobody', reason: 'unknown-machine', detail: strangerText(asker) };
  if (unknown.kind === 'register') {
    if (network.range === undefined) return { kind: 'nobody', reason: 'no-pool', detail: `network ${network.name} has no \`range\` to register machines in` };
    return { kind: 'nobody', ...register(asker, network) };
  }
  const pool = networkPool(farm, registry, network);
  return pool === undefined
    ? { kind: 'nobody', reason: 'no-pool', detail: `network ${network.name} has no \`dynamic\` range to lease from` }
    : { kind: 'pool', pool };
}

function strangerText({ mac, clientId, uuid }: Pick<DhcpAsker, 'mac' | 'clientId' | 'uuid'>): string {
  const known = [
    ...(mac === undefined ? [] : [`the MAC address ${mac}`]),
    ...(clientId === undefined || mac !== undefined ? [] : [`the client id ${clientId.toString('hex')}`]),
    ...(uuid === undefined ? [] : [`the GUID ${uuid}`]),
  ];
  return `no node has ${known.join(' or ') || 'what it is known by'}`;
}

// Answers are made once for each node and network: farms, nodes and registries are never changed, only replaced.
const hosts = new WeakMap<Node, { readonly farm: Farm; readonly host: DhcpHost }>();
const pools = new WeakMap<Network, { readonly registry: Registry; readonly pool: Pool }>();

function nodeHost(farm: Farm, node: Node): DhcpHost {
  const known = hosts.get(node);
  if (known?.farm === farm) return known.host;
  const host: DhcpHost = {
    ...networkHost(farm, node.network),
    name: node.name,
    address: node.address,
    options: mergedOptions([farm.options, node.network.options, node.profile.options, node.options]),
    // The lease never ends: the node's root is mounted over this address, which nobody else gets in any case.
    leaseSeconds: Number.POSITIVE_INFINITY,
  };
  hosts.set(node, { farm, host });
  return host;
}

/** Returns the options that all machines of a network get. */
function networkHost(farm: Farm, network: Network): Pool['host'] {
  return {
    subnet: network.subnet,
    server: network.server,
    routers: network.router === undefined ? [] : [network.router],
    nameServers: network.nameServers,
    ...(farm.domain === '' ? {} : { domain: farm.domain }),
    options: mergedOptions([farm.options, network.options]),
  };
}

/** Joins lists of options, the most general list first. The last option of each code counts. */
function mergedOptions<Option extends Pick<FarmOption, 'code'>>(scopes: readonly (readonly Option[])[]): readonly Option[] {
  if (scopes.every((options) => options.length === 0)) return [];
  const merged = new Map<number, Option>();
  for (const option of scopes.flat()) merged.set(option.code, option);
  return [...merged.values()].sort((a, b) => a.code - b.code);
}

/** Returns the pool of a network's dynamic addresses, or undefined if the network has no `dynamic`. */
export function networkPool(farm: Farm, registry: Registry, network: Network): Pool | undefined {
  const { dynamic, subnet, leaseSeconds } = network;
  if (dynamic === undefined) return undefined;
  const known = pools.get(network);
  if (known?.registry === registry) return known.pool;
  const others = new Set<Ipv4>(farm.networks.flatMap(({ server, router, nameServers }) => [server, ...(router === undefined ? [] : [router]), ...nameServers]));
  const pool: Pool = {
    name: network.name,
    first: dynamic.first,
    last: dynamic.last,
    subnet,
    leaseSeconds,
    isReserved: (address) => registry.byAddress.has(address) || others.has(address) || reserved(network, address) !== undefined,
    host: networkHost(farm, network),
  };
  pools.set(network, { registry, pool });
  return pool;
}
