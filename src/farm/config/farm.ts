// The types Farm, Network, Profile and Node: a checked farm.yaml with all defaults filled in.
import { type Cidr, type Ipv4, ipv4Number, type Mac, prefixMask } from '../../base/addresses.ts';
import type { BootAction, LoaderChoice } from '../../boot/plan.ts';
import type { CustomOption, DhcpMode } from '../../dhcp/questions.ts';
import type { Access } from '../../nfs/access.ts';
import type { Power } from '../../power/setting.ts';
import type { Quota } from '../../tree/private/quota.ts';
import type { TagClient } from '../../tree/tags/tags.ts';
import type { Group, ServerUsers, UserAccount } from './accounts.ts';
import type { BackupSetting } from './backup-setting.ts';
import type { BatchSetting } from './batch-setting.ts';
import { bytesText, clientIdText } from './identifiers.ts';
import type { OpenmosixSetting } from './openmosix-setting.ts';
import type { SharedPath } from './shared.ts';
import type { Vars, VarsLayer } from './vars.ts';

/** Addresses from `first` to `last`, both included. */
export interface AddressRange {
  readonly first: Ipv4;
  readonly last: Ipv4;
}

/** A DHCP option of farm.yaml. `name` is the name or number that stands there. */
export interface FarmOption extends CustomOption {
  readonly name: string;
}

/** The setting `unknown:`, what the server does with machines that are no nodes. */
export type UnknownPolicy =
  | { readonly kind: 'ignore' }
  /** Strangers get an address of the dynamic range for a time. */
  | { readonly kind: 'lease' }
  /** Strangers become nodes in the order seen: at most `limit`, within `windowSeconds` after the start of the server or a change of the policy. */
  | {
      readonly kind: 'register';
      readonly limit: number;
      readonly windowSeconds: number;
      readonly profile: Profile;
      /** Name of the network that has this policy itself. Empty for the farm's policy: all networks without their own share its limit and window. */
      readonly scope: string;
    };

/** The way on which the server reaches a network. */
export type NetworkLink =
  | { readonly kind: 'direct'; readonly interface: string }
  /** A DHCP relay agent passes on the messages, which come in on the network `via`. */
  | { readonly kind: 'relayed'; readonly via: string; readonly interface: string };

export interface Network {
  readonly name: string;
  /** The way to the network. `interface` is the card on which messages come in: behind a relay, the card of the network `via`. */
  readonly link: NetworkLink;
  /** The server's address for machines of this network. */
  readonly server: Ipv4;
  /** The network's own address and its prefix length. */
  readonly subnet: Cidr;
  /** Addresses for new nodes. */
  readonly range: AddressRange | undefined;
  /** Addresses that strangers get for a time. */
  readonly dynamic: AddressRange | undefined;
  readonly router: Ipv4 | undefined;
  readonly nameServers: readonly Ipv4[];
  readonly dhcp: DhcpMode;
  /** Length of dynamic leases; `Infinity` for leases without an end. */
  readonly leaseSeconds: number;
  readonly unknown: UnknownPolicy;
  readonly options: readonly FarmOption[];
}

export interface Profile {
  readonly name: string;
  /** Names of the profiles that this one inherits from, the nearest first. */
  readonly ancestors: readonly string[];
  /** Tags that all nodes of this profile have, inherited ones included. */
  readonly tags: readonly string[];
  /** The image's name under `images/`. */
  readonly image: string;
  /** Arguments that are added to the kernel command line. */
  readonly kernelArgs: readonly string[];
  /** True if root is logged in on the consoles without a password. */
  readonly consoleLogin: boolean;
  /** The place of the node's root: mounted by NFS, or fetched whole into memory. */
  readonly root: 'nfs' | 'ram';
  /** Rights of the nodes to the root that they mount. */
  readonly rootAccess: Access;
  /** Directories that the nodes share with the nodes of every profile that has the same path here. */
  readonly shared: readonly SharedPath[];
  readonly loader: LoaderChoice;
  /** The boot action of nodes for which nothing else is ordered. */
  readonly boot: BootAction;
  readonly quota: Quota;
  /** The way to switch the nodes on and off. */
  readonly power: Power;
  readonly openmosix: OpenmosixSetting;
  /** The origin of each value above, by its key of farm.yaml: `node n1`, `profile gpu` or `default`. */
  readonly origins: Readonly<Record<string, string>>;
  readonly options: readonly FarmOption[];
}

/** The port of a relay agent on which a machine is: circuit id (option 82.1), remote id (82.2) or both. With `relay`, only the port of the relay that has this address. */
export interface RelayPort {
  readonly circuit?: Buffer;
  readonly remote?: Buffer;
  readonly relay?: Ipv4;
}

/** The identities of a machine. One is enough; src/farm/config/places.ts has the order in which they count. */
export interface NodeIdentity {
  /** The first card: the one that templates, commands and other programs are told. */
  readonly mac?: Mac;
  /** The machine's other cards, any of which may boot it; at least one. */
  readonly otherMacs?: readonly Mac[];
  /** The DHCP client id (option 61), whole, with its type byte. */
  readonly clientId?: Buffer;
  /** The GUID (option 97), in lower case, as the machine or its label has it: firmware differs in the order of the first three groups. */
  readonly uuid?: string;
  readonly relayPort?: RelayPort;
}

/** A diskless machine of the farm. */
export interface Node extends NodeIdentity {
  readonly name: string;
  /** openMosix node id, 1..65535. */
  readonly id: number;
  readonly address: Ipv4;
  readonly network: Network;
  /** The node's profile, with the values that the node has itself. */
  readonly profile: Profile;
  /** Tags of the node, then those of the profile: the groups of `$$GROUP=name$$`, of which the first counts most. */
  readonly tags: readonly string[];
  /** Every place of farm.yaml whose `vars:` count for the node, the nearest first. */
  readonly vars: readonly VarsLayer[];
  readonly options: readonly FarmOption[];
}

export interface Tls {
  /** Paths of PEM files, absolute. */
  readonly certificate: string;
  readonly key: string;
  readonly port: number;
}

/** The largest number of NFS processes: no server has more cores. */
export const nfsProcessesMax = 64;

export interface Farm {
  readonly directory: string;
  readonly name: string;
  /** The DNS domain; empty if there is none. */
  readonly domain: string;
  readonly httpPort: number;
  /** Certificate, key and port of HTTPS; undefined if there is HTTP only. */
  readonly tls: Tls | undefined;
  /** The group of this server whose members may log in on the page with their passwords; undefined if only tokens log in. */
  readonly pageGroup: string | undefined;
  /** Settings of TFTP. `largestBlock` in bytes; undefined for blocks that fit a frame of the interface. */
  readonly tftp: { readonly singlePort: boolean; readonly largestBlock: number | undefined };
  /** The number of processes that serve NFS; undefined for one for each core. */
  readonly nfs: { readonly processes: number | undefined };
  /** Space for all files that one node sends; undefined if nodes may send nothing. */
  readonly upload: { readonly limitBytes: number; readonly replace: boolean } | undefined;
  /** Where backups go, and how many are kept. */
  readonly backup: BackupSetting;
  /** Settings of the batch queue; undefined if the farm has none. */
  readonly batch: BatchSetting | undefined;
  /** Bytes that private trees leave free on the server's disk. */
  readonly reserve: number;
  /** Public keys, as in authorized_keys, that log in on nodes as root. */
  readonly sshKeys: readonly string[];
  /** Accounts that are on every node, sorted by number. */
  readonly users: readonly UserAccount[];
  /** Bytes that users without a quota of their own may have in each shared path; undefined or infinite if there is no limit. */
  readonly userQuota: number | undefined;
  readonly groups: readonly Group[];
  /** The choice of this server's accounts that are on every node, too; undefined if there are none. */
  readonly usersFromServer: ServerUsers | undefined;
  /** Length of dynamic leases in networks that have no `lease_time` themselves. */
  readonly leaseSeconds: number;
  /** The policy of networks that have no `unknown` themselves. */
  readonly unknown: UnknownPolicy;
  readonly options: readonly FarmOption[];
  /** Values for templates, which profiles, tags and nodes may replace. */
  readonly vars: Vars;
  /** Networks in the order of the file. */
  readonly networks: readonly Network[];
  readonly profiles: readonly Profile[];
  /** Nodes, sorted by id. */
  readonly nodes: readonly Node[];
}

/** A host name without a domain: a label of RFC 1123 2.1. */
export const nameShape = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/i;

/** Returns a node's host name with the domain. */
export function fqdn(farm: Pick<Farm, 'domain'>, node: Pick<Node, 'name'>): string {
  return farm.domain === '' ? node.name : `${node.name}.${farm.domain}`;
}

/** Returns the properties of a node that tagged file names can ask for. */
export function tagClient(farm: Pick<Farm, 'domain'>, node: Pick<Node, 'name' | 'address' | 'mac' | 'otherMacs' | 'profile' | 'tags'>): TagClient {
  return {
    address: node.address,
    host: node.name,
    fqdn: fqdn(farm, node),
    mac: node.mac,
    otherMacs: node.otherMacs,
    groups: [node.profile.name, ...node.profile.ancestors, ...node.tags],
  };
}

/** Returns the MAC addresses of all cards of a machine that farm.yaml knows, the first one first. */
export function cardsOf({ mac, otherMacs = [] }: Pick<NodeIdentity, 'mac' | 'otherMacs'>): readonly Mac[] {
  return mac === undefined ? [] : [mac, ...otherMacs];
}

/** Returns the fields of an identity for the cards of one machine. */
export function cardsIdentity([mac, ...otherMacs]: readonly Mac[]): Pick<NodeIdentity, 'mac' | 'otherMacs'> {
  return { ...(mac === undefined ? {} : { mac }), ...(otherMacs.length === 0 ? {} : { otherMacs }) };
}

/** Returns the host name that the server has for the nodes. */
export function serverName(farm: Pick<Farm, 'name'>): string {
  return `${farm.name}-server`;
}

/** Returns the text by which people tell a node from all others: its MAC address, or another identity if it has none. */
export function identityText(node: NodeIdentity): string {
  return identityTexts(node)[0] ?? 'no identity';
}

/** Returns such a text for each identity of a node. */
export function identityTexts({ clientId, uuid, relayPort, ...cards }: NodeIdentity): readonly string[] {
  return [
    ...cardsOf(cards),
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
export function reserved(network: Pick<Network, 'server' | 'subnet' | 'router'>, address: Ipv4): string | undefined {
  const { subnet } = network;
  if (address === network.server) return "is the server's own address";
  if (address === network.router) return "is the router's address";
  if (subnet.prefix > 30) return undefined; // RFC 3021: both addresses of a /31 are hosts'
  // Numbers are compared, not texts: this runs for every node.
  const host = ~prefixMask(subnet.prefix);
  const number = ipv4Number(address);
  if ((number & ~host) !== (ipv4Number(subnet.address) & ~host)) return undefined;
  if ((number & host) === 0) return 'is the address of the network itself';
  return (number & host) === host ? "is the network's broadcast address" : undefined;
}
