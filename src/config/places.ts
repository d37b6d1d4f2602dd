// Maps a DHCP client to a configured node, a dynamic pool, or a refusal.

import type { Ipv4, Mac } from '../base/addresses.ts';
import type { DhcpClientIdentity, DhcpHost, Placement, Pool } from '../protocols/dhcp/callbacks.ts';
import { startsFromMedium } from '../protocols/dhcp/pxe.ts';
import type { BootNics } from './boot-nics.ts';
import { type Farm, type FarmOption, type Network, type Node, reservedAddressReason } from './farm.ts';
import { isFactoryUuid } from './identifiers.ts';
import { type Registry, relayPortKeys } from './registry.ts';

/** The kinds of identity by which a node is recognised, in the order in which they are tried. */
export type IdentityKind = 'mac' | 'client-id' | 'uuid' | 'relay-port';

export interface IdentifiedNode {
  readonly node: Node;
  readonly by: IdentityKind;
}

type Identifiers = Pick<DhcpClientIdentity, 'mac' | 'clientId' | 'uuid' | 'circuitId' | 'remoteId' | 'relay'>;

/**
 * The MAC address takes precedence: client ids differ between ROM, loader and OS, boards share GUIDs (talos#7694), and
 * any machine can use a relay port. Placeholder GUIDs are ignored if the node has a MAC address.
 */
export function identifyNode(registry: Registry, requester: Identifiers): IdentifiedNode | undefined {
  const { mac, uuid, relay } = requester;
  const byMac = mac === undefined ? undefined : registry.byMac.get(mac);
  if (byMac !== undefined) return { node: byMac, by: 'mac' };
  const byClientId = registry.byClientId.size === 0 ? undefined : registry.byClientId.get(clientIdHex(requester));
  if (byClientId !== undefined) return { node: byClientId, by: 'client-id' };
  const byUuid = uuid === undefined ? undefined : registry.byUuid.get(uuid);
  const isPlaceholderUuid = byUuid?.mac !== undefined && isFactoryUuid(uuid ?? '');
  if (byUuid !== undefined && !isPlaceholderUuid) return { node: byUuid, by: 'uuid' };
  if (registry.byRelayPort.size === 0) return undefined;
  for (const key of relayPortKeys(portOf(requester, relay))) {
    const node = registry.byRelayPort.get(key);
    if (node !== undefined) return { node, by: 'relay-port' };
  }
  return undefined;
}

/** A request without a client id counts as having the usual one, which is 01 and its MAC address (RFC 2132 9.14). */
function clientIdHex({ clientId, mac }: Identifiers): string {
  return clientId?.toString('hex') ?? (mac === undefined ? '' : `01${mac.replaceAll(':', '')}`);
}

function portOf({ circuitId, remoteId }: Identifiers, relay: Ipv4 | undefined): Parameters<typeof relayPortKeys>[0] {
  return {
    ...(circuitId === undefined ? {} : { circuit: circuitId }),
    ...(remoteId === undefined ? {} : { remote: remoteId }),
    ...(relay === undefined ? {} : { relay }),
  };
}

/** Why an unknown machine gets no reply yet under the `register` policy. */
export interface Registered {
  readonly reason: 'registering' | 'unknown-machine';
  /** Human-readable reason. */
  readonly detail: string;
}

/** Records a candidate for registration. */
export type Register = (requester: DhcpClientIdentity, network: Network) => Registered;

/** Returns the NIC that last received the node's address, if known. */
export type NicInUse = (node: Node) => Mac | undefined;

export interface PlacementContext {
  readonly farm: Farm;
  readonly registry: Registry;
  readonly bootNics: BootNics;
  readonly register: Register;
  readonly nicInUse: NicInUse;
}

/** Option 60 of the initramfs, which may switch NICs if the ROM's has no driver or link. */
const initramfsClass = 'farm-initramfs';

/**
 * Returns the NIC holding the node's address when the OS requests it on another; a duplicate would break the root
 * mount. ROM, loader and initramfs may use any NIC, as no root is mounted yet.
 */
function nicHoldingAddress(node: Node, { mac, client }: DhcpClientIdentity, nicInUse: NicInUse): Mac | undefined {
  const boots =
    client.loader !== 'none' || client.bootp || client.vendorClass === initramfsClass || startsFromMedium(client);
  if (node.otherMacs === undefined || mac === undefined || boots) return undefined;
  const nic = nicInUse(node);
  return nic === mac ? undefined : nic;
}

/**
 * Returns the node's address and options, the pool of dynamic addresses, or the reason why the machine gets nothing.
 */
export function placeClient(
  requester: DhcpClientIdentity,
  { farm, registry, bootNics, register, nicInUse }: PlacementContext,
): Placement {
  const node = identifyNode(registry, requester)?.node ?? registry.byName.get(bootNics.nodeOf(requester.mac) ?? '');
  const other = node === undefined ? undefined : nicHoldingAddress(node, requester, nicInUse);
  if (node !== undefined && other === undefined) {
    if (node.mac === undefined && node.relayPort === undefined && requester.mac !== undefined)
      bootNics.note(requester.mac, node.name);
    // If the node is on another network, the DHCP rules reject the address and report it.
    return { kind: 'host', host: nodeHost(farm, node) };
  }
  const network = registry.networkOf(requester.link);
  if (network === undefined)
    return { kind: 'nobody', reason: 'no-network', detail: `${requester.link} is in none of the farm's networks` };
  const { unknown } = network;
  if (node !== undefined && (unknown.kind !== 'lease' || network.dhcp !== 'full')) {
    return {
      kind: 'nobody',
      reason: 'second-card',
      detail: `${node.name} already has its address on NIC ${other}, and an operating system gets no other here`,
    };
  }
  if (unknown.kind === 'ignore' || network.dhcp !== 'full')
    return { kind: 'nobody', reason: 'unknown-machine', detail: unknownMachineText(requester) };
  if (unknown.kind === 'register') {
    if (network.range === undefined)
      return {
        kind: 'nobody',
        reason: 'no-pool',
        detail: `network ${network.name} has no \`range\` to register machines in`,
      };
    return { kind: 'nobody', ...register(requester, network) };
  }
  const pool = networkPool(farm, registry, network);
  return pool === undefined
    ? { kind: 'nobody', reason: 'no-pool', detail: `network ${network.name} has no \`dynamic\` range to lease from` }
    : { kind: 'pool', pool };
}

function unknownMachineText({ mac, clientId, uuid }: Pick<DhcpClientIdentity, 'mac' | 'clientId' | 'uuid'>): string {
  const known = [
    ...(mac === undefined ? [] : [`the MAC address ${mac}`]),
    ...(clientId === undefined || mac !== undefined ? [] : [`the client id ${clientId.toString('hex')}`]),
    ...(uuid === undefined ? [] : [`the GUID ${uuid}`]),
  ];
  return `no node has ${known.join(' or ') || "this machine's identity"}`;
}

// Cached by identity: farms, nodes and registries are immutable.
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
    // Infinite lease: the address is reserved and the root mount depends on it.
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

/** Merges option lists; the last option of each code wins. */
function mergedOptions<Option extends Pick<FarmOption, 'code'>>(
  scopes: readonly (readonly Option[])[],
): readonly Option[] {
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
  const others = new Set<Ipv4>(
    farm.networks.flatMap(({ server, router, nameServers }) => [
      server,
      ...(router === undefined ? [] : [router]),
      ...nameServers,
    ]),
  );
  const pool: Pool = {
    name: network.name,
    first: dynamic.first,
    last: dynamic.last,
    subnet,
    leaseSeconds,
    isReserved: (address) =>
      registry.byAddress.has(address) || others.has(address) || reservedAddressReason(network, address) !== undefined,
    host: networkHost(farm, network),
  };
  pools.set(network, { registry, pool });
  return pool;
}
