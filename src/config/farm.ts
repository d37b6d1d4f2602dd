// The types Farm, Network, Profile, Room and Node: a checked farm.yaml with all defaults filled in.

import { type Cidr, type Ipv4, ipv4Number, type Mac, prefixMask } from '../base/addresses.ts';
import type { CustomOption, DhcpMode } from '../protocols/dhcp/callbacks.ts';
import type { Access } from '../protocols/nfs/access.ts';
import type { TagClient } from '../vfs/tags/tags.ts';
import { bytesText, clientIdText } from './identifiers.ts';
import type { InheritedFields } from './inherited-keys.ts';
import type { PlainFields } from './plain-keys.ts';
import type { SharedPath } from './shared.ts';
import type { Group, ServerUsers, UserAccount } from './users/accounts.ts';
import type { Vars, VarsLayer } from './vars.ts';

/** An inclusive address range. */
export interface AddressRange {
  readonly first: Ipv4;
  readonly last: Ipv4;
}

/** A DHCP option; `name` is its name or number as written in farm.yaml. */
export interface FarmOption extends CustomOption {
  readonly name: string;
}

/** The `unknown:` setting: how to treat unregistered machines. */
export type UnknownPolicy =
  | { readonly kind: 'ignore' }
  /** Lease them an address from the dynamic range. */
  | { readonly kind: 'lease' }
  /** Register at most `limit` as nodes, within `windowSeconds` of server start or a policy change. */
  | {
      readonly kind: 'register';
      readonly limit: number;
      readonly windowSeconds: number;
      readonly profile: Profile;
      /**
       * The network that defines this policy. Empty for the farm-wide policy, whose limit and window are shared by all
       * networks that inherit it.
       */
      readonly scope: string;
    };

/** How the server reaches a network. */
export type NetworkLink =
  | { readonly kind: 'direct'; readonly interface: string }
  /** Messages arrive through a DHCP relay agent on the network `via`. */
  | { readonly kind: 'relayed'; readonly via: string; readonly interface: string };

export interface Network {
  readonly name: string;
  /** `interface` is the receiving NIC; behind a relay, that of the `via` network. */
  readonly link: NetworkLink;
  /** The server's address for machines of this network. */
  readonly server: Ipv4;
  /** The network's own address and its prefix length. */
  readonly subnet: Cidr;
  /** Addresses for new nodes. */
  readonly range: AddressRange | undefined;
  /** Addresses leased to unknown machines. */
  readonly dynamic: AddressRange | undefined;
  readonly router: Ipv4 | undefined;
  readonly nameServers: readonly Ipv4[];
  /** The keys of farm.yaml from which `router` and `nameServers` come. */
  readonly origins: { readonly router: string; readonly nameServers: string };
  readonly dhcp: DhcpMode;
  /** True if another server assigns the addresses, and farm finds its nodes by their MAC addresses. */
  readonly checksMacs: boolean;
  /** Dynamic lease duration; `Infinity` if leases never expire. */
  readonly leaseSeconds: number;
  readonly unknown: UnknownPolicy;
  readonly options: readonly FarmOption[];
}

export interface Profile extends InheritedFields {
  readonly name: string;
  /** Names of the profiles that this one inherits from, the nearest first. */
  readonly ancestors: readonly string[];
  /** Tags that all nodes of this profile have, inherited ones included. */
  readonly tags: readonly string[];
  /** Permissions on the mounted root. */
  readonly rootAccess: Access;
  /** Directories shared among the nodes of all profiles that list the same path. */
  readonly shared: readonly SharedPath[];
  /** Where each inherited value was set, by farm.yaml key: `node n1`, `profile gpu` or `default`. */
  readonly origins: Readonly<Record<string, string>>;
  readonly options: readonly FarmOption[];
}

/** The place where nodes stand. Features add its printers and hours. */
export interface Room {
  readonly name: string;
}

/**
 * A machine's relay agent port: circuit id (option 82.1), remote id (82.2) or both. `relay` restricts the match to one
 * relay address.
 */
export interface RelayPort {
  readonly circuit?: Buffer;
  readonly remote?: Buffer;
  readonly relay?: Ipv4;
}

/** A machine's identifiers. One is enough; see places.ts for precedence. */
export interface NodeIdentity {
  /** Primary NIC, as reported to templates, commands and other programs. */
  readonly mac?: Mac;
  /** Other bootable NICs; never empty. */
  readonly otherMacs?: readonly Mac[];
  /** The DHCP client id (option 61), including its type byte. */
  readonly clientId?: Buffer;
  /**
   * The lowercase GUID (option 97), as sent by the machine or printed on its label. The byte order of the first three
   * groups varies by firmware.
   */
  readonly uuid?: string;
  readonly relayPort?: RelayPort;
}

/** A diskless machine of the farm. */
export interface Node extends NodeIdentity {
  readonly name: string;
  /** openMosix node id, 1..65535. */
  readonly id: number;
  readonly address: Ipv4;
  /** The `ip` of farm.yaml, if no node can have it, so that `address` is a placeholder. */
  readonly staleAddress?: Ipv4;
  readonly network: Network;
  /** The node's profile, with per-node overrides applied. */
  readonly profile: Profile;
  readonly room: Room;
  /** Node tags, then profile tags: the groups of `$$GROUP=name$$`, highest priority first. */
  readonly tags: readonly string[];
  /** The applicable `vars:` sections, most specific first. */
  readonly vars: readonly VarsLayer[];
  readonly options: readonly FarmOption[];
}

export interface Tls {
  /** Paths of PEM files, absolute. */
  readonly certificate: string;
  readonly key: string;
  readonly port: number;
}

/** Maximum number of NFS processes; servers are not expected to have more cores. */
export const nfsProcessesMax = 64;

/** Features add their fields to this type and to `Network`, in their own directories. */
export interface Farm extends PlainFields {
  readonly directory: string;
  readonly name: string;
  /** Certificate, key and port of HTTPS; undefined if there is HTTP only. */
  readonly tls: Tls | undefined;
  /** Server group whose members may use passwords in the web UI; undefined for tokens only. */
  readonly pageGroup: string | undefined;
  /** The addresses outside the farm's networks that may see its state without a login. */
  readonly pageViewers: readonly Cidr[];
  /** `largestBlock` is in bytes; if undefined, blocks fit the interface's MTU. */
  readonly tftp: { readonly singlePort: boolean; readonly largestBlock: number | undefined };
  readonly nfs: {
    /** The number of NFS processes; if undefined, it depends on the number of nodes. */
    readonly processes: number | undefined;
    /** True if the record of recent calls must survive a power cut, because another server continues from this disk. */
    readonly syncsCalls?: boolean;
    /** The shared paths that the kernel's nfsd serves, and farm's own server therefore must not. */
    readonly nfsdPaths?: readonly string[];
    /** Shared paths that are in no profile, and that a feature's program mounts when it needs them. */
    readonly extraPaths?: readonly SharedPath[];
  };
  /** Upload quota per node; undefined disables uploads. */
  readonly upload:
    | { readonly limitBytes: number; readonly replace: boolean; readonly keepsEarlier: boolean }
    | undefined;
  /** The name of the farm's trust policy, for `trustOf`. */
  readonly trust: string;
  /** A choice that the administrator must write into farm.yaml before any command edits it. */
  readonly undecided?: ConfigWarning;
  /** Bytes that private trees leave free on the server's disk. */
  readonly reserve: number;
  /** True if users log in from node to node without a password. */
  readonly sshBetweenNodes: boolean;
  /** Accounts present on every node, sorted by uid. */
  readonly users: readonly UserAccount[];
  /** True if nodes also take users from a directory service. */
  readonly hasOtherUsers?: boolean;
  readonly groups: readonly Group[];
  /** Selects server accounts to replicate to all nodes. */
  readonly usersFromServer: ServerUsers | undefined;
  /** Default lease duration for networks without `lease_time`. */
  readonly leaseSeconds: number;
  /** Default policy for networks without `unknown`. */
  readonly unknown: UnknownPolicy;
  readonly options: readonly FarmOption[];
  /** Template variables, which profiles, tags and nodes may override. */
  readonly vars: Vars;
  /** Networks in the order of the file. */
  readonly networks: readonly Network[];
  readonly profiles: readonly Profile[];
  /** Those of `rooms` in farm.yaml, and then those that only nodes name. */
  readonly rooms: readonly Room[];
  /** Nodes, sorted by id. */
  readonly nodes: readonly Node[];
  /** The values of the keys that need a restart of the server, by key. */
  readonly startupSettings: Readonly<Record<string, unknown>>;
  /** Warnings about the spelling of MAC addresses, which `nodes` no longer shows. */
  readonly shortMacs?: readonly ConfigWarning[];
}

/** A warning about a valid farm.yaml, for commands, the log and `farm doctor`. */
export interface ConfigWarning {
  readonly message: string;
  readonly hint: string;
  /** Set if a node cannot boot because of it. */
  readonly stopsBoot?: true;
}

/** A host name without a domain: a label of RFC 1123 2.1. */
export const hostLabelPattern = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/i;

/** Returns a node's host name with the domain. */
export function fqdn(farm: Pick<Farm, 'domain'>, node: Pick<Node, 'name'>): string {
  return farm.domain === '' ? node.name : `${node.name}.${farm.domain}`;
}

/** Returns the node properties that file name tags can match. */
export function tagClient(
  farm: Pick<Farm, 'domain'>,
  node: Pick<Node, 'name' | 'address' | 'mac' | 'otherMacs' | 'profile' | 'tags'>,
): TagClient {
  return {
    address: node.address,
    host: node.name,
    fqdn: fqdn(farm, node),
    mac: node.mac,
    otherMacs: node.otherMacs,
    groups: [node.profile.name, ...node.profile.ancestors, ...node.tags],
  };
}

/** Like `tagClient`, for a node that is no longer in farm.yaml. Only its name can match. */
export function orphanTagClient(name: string): TagClient {
  return { address: '0.0.0.0' as Ipv4, host: name, fqdn: name, mac: undefined, groups: [] };
}

/** Returns a machine's configured MAC addresses, primary first. */
export function macsOf({ mac, otherMacs = [] }: Pick<NodeIdentity, 'mac' | 'otherMacs'>): readonly Mac[] {
  return mac === undefined ? [] : [mac, ...otherMacs];
}

export function identityFromMacs([mac, ...otherMacs]: readonly Mac[]): Pick<NodeIdentity, 'mac' | 'otherMacs'> {
  return { ...(mac === undefined ? {} : { mac }), ...(otherMacs.length === 0 ? {} : { otherMacs }) };
}

/** Returns the server's host name as seen by nodes. */
export function serverName(farm: Pick<Farm, 'name'>): string {
  return `${farm.name}-server`;
}

/** Formats a node's MAC address, or another identifier if it has none. */
export function identityText(node: NodeIdentity): string {
  return identityTexts(node)[0] ?? 'no identity';
}

/** Formats every identifier of a node. */
export function identityTexts({ clientId, uuid, relayPort, ...nics }: NodeIdentity): readonly string[] {
  return [
    ...macsOf(nics),
    ...(clientId === undefined ? [] : [`client id ${clientIdText(clientId)}`]),
    ...(uuid === undefined ? [] : [`GUID ${uuid}`]),
    ...(relayPort === undefined ? [] : [relayPortText(relayPort)]),
  ];
}

export function relayPortText({ circuit, remote, relay }: RelayPort): string {
  const parts = [
    ...(circuit === undefined ? [] : [`circuit ${bytesText(circuit)}`]),
    ...(remote === undefined ? [] : [`remote ${bytesText(remote)}`]),
    ...(relay === undefined ? [] : [`relay ${relay}`]),
  ];
  return `relay port ${parts.join(', ')}`;
}

export function inRange(range: AddressRange | undefined, address: Ipv4): boolean {
  if (range === undefined) return false;
  const number = ipv4Number(address);
  return number >= ipv4Number(range.first) && number <= ipv4Number(range.last);
}

/** `10.11.0.0/24` */
export function cidrText({ address, prefix }: Cidr): string {
  return `${address}/${prefix}`;
}

/** Returns the reason why no machine may have this address, or undefined if one may. */
export function reservedAddressReason(
  network: Pick<Network, 'server' | 'subnet' | 'router'>,
  address: Ipv4,
): string | undefined {
  const { subnet } = network;
  if (address === network.server) return "is the server's own address";
  if (address === network.router) return "is the router's address";
  if (subnet.prefix > 30) return undefined; // RFC 3021: both addresses of a /31 are usable
  // Compare numbers rather than strings, since this runs for every node.
  const host = ~prefixMask(subnet.prefix);
  const number = ipv4Number(address);
  if ((number & ~host) !== (ipv4Number(subnet.address) & ~host)) return undefined;
  if ((number & host) === 0) return 'is the address of the network itself';
  return (number & host) === host ? "is the network's broadcast address" : undefined;
}

export function nfsdPaths({ nfs }: Pick<Farm, 'nfs'>): readonly string[] {
  return nfs.nfsdPaths ?? [];
}

/** Returns true if farm.yaml gives the node this address. */
export function hasWrittenAddress(node: Node | undefined, address: Ipv4): boolean {
  return node?.address === address && node.staleAddress === undefined;
}
