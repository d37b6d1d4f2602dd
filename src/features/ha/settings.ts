// The key `ha` of farm.yaml: two servers under Pacemaker, and the machine with the third vote.

import { hostname } from 'node:os';
import * as z from 'zod';
import { type Ipv4, inNetwork, ipv4Number, parseIpv4 } from '../../base/addresses.ts';
import type { ValidationIssue } from '../../base/validation-errors.ts';
import { type AddressRange, type Network, type Node, reservedAddressReason } from '../../config/farm.ts';
import { defineSettings, exclusionError } from '../../config/feature-settings.ts';
import { nicSchema } from '../../config/nic-schema.ts';
import type { FarmConfig } from '../../config/schema.ts';
import { asyncPaths } from '../../config/shared.ts';

/** A server of `ha`. */
export interface HaServer {
  readonly name: string;
  /** Its own addresses, on the nodes' network and on the cable between the servers. */
  readonly ip: Ipv4;
  readonly link: Ipv4;
  readonly disk: string;
  /** Its NICs, by network. */
  readonly interfaces: Readonly<Record<string, string>>;
  /** How the other server switches it off. Without this, its watchdog resets it. */
  readonly fence?: { readonly agent: string; readonly options: Readonly<Record<string, string>> } | undefined;
}

export interface HaSetting {
  readonly storage: 'drbd' | 'shared';
  /** The machine that runs corosync-qnetd. */
  readonly vote: Ipv4;
  readonly servers: readonly HaServer[];
}

declare module '../../config/farm.ts' {
  interface Farm {
    /** Undefined unless two servers run the farm under Pacemaker. */
    readonly ha?: HaSetting | undefined;
  }
}

const addressSchema = z.custom<Ipv4>(
  (value) => typeof value === 'string' && parseIpv4(value) !== undefined,
  'expected an IPv4 address such as 10.11.0.2',
);

const fenceSchema = z.strictObject({
  agent: z.string().regex(/^fence_\w+$/, 'expected a fence agent such as fence_apc_snmp'),
  options: z.record(z.string().regex(/^\w+$/), z.union([z.string(), z.number()]).transform(String)).default({}),
});

const serverSchema = z.strictObject({
  ip: addressSchema,
  link: addressSchema,
  disk: z.string().regex(/^\/dev\/[\w./:@+-]+$/, 'expected a block device such as /dev/sdb'),
  interfaces: z.record(z.string(), nicSchema).default({}),
  fence: fenceSchema.optional(),
});

const haObjectSchema = z.strictObject({
  storage: z.enum(['drbd', 'shared']).default('drbd').meta({ public: true }),
  vote: addressSchema,
  servers: z
    .record(z.string().regex(/^[a-z0-9][a-z0-9.-]*$/i, 'expected a host name, as uname -n prints it'), serverSchema)
    .refine((servers) => Object.keys(servers).length === 2, 'expected two servers')
    .refine(
      (servers) => new Set(Object.values(servers).map(({ fence }) => fence === undefined)).size < 2,
      'expected `fence` for both servers, or for neither',
    ),
});

const haSchema = haObjectSchema.transform(
  ({ servers, ...rest }): HaSetting => ({
    ...rest,
    servers: Object.entries(servers).map(([name, server]) => ({ name, ...server })),
  }),
);

export const settings = defineSettings({
  keys: { ha: haSchema.optional() },
  maps: { ha: haObjectSchema, 'ha.servers.*': serverSchema, 'ha.servers.*.fence': fenceSchema },
  toNetwork: ({ ha }, _text, { name, link }) => {
    const nic = nicOfServer(ha, hostname(), link.kind === 'relayed' ? link.via : name);
    return nic === undefined ? {} : { link: { ...link, interface: nic } };
  },
  toFarm: ({ ha, networks }, { nfs }) =>
    ha === undefined
      ? {}
      : { ha: withAllNics(ha, networks as FarmConfig['networks']), nfs: { ...nfs, syncsCalls: true } },
  check: ({ ha }, { networks, nodes, profiles }) =>
    ha === undefined ? [] : [...haErrors(ha, networks, nodes), ...asyncPaths(profiles).map(asyncError)],
  namedAddresses: ({ ha }) =>
    (ha?.servers ?? []).flatMap(({ name, link, fence }) => [
      { host: link, role: `the link of server ${name}` },
      { host: fence?.options['ip'] ?? fence?.options['ipaddr'] ?? '', role: `the fence device of server ${name}` },
    ]),
});

/** Returns the NIC that the server `host` has in a network, if it differs from the network's `interface`. */
function nicOfServer(ha: HaSetting | undefined, host: string, network: string): string | undefined {
  const interfaces = ha?.servers.find(({ name }) => name === host)?.interfaces ?? {};
  return Object.hasOwn(interfaces, network) ? interfaces[network] : undefined;
}

/** Gives each server the networks' `interface` where it names no NIC of its own. */
function withAllNics(
  ha: HaSetting,
  networks: Readonly<Record<string, { readonly interface?: string | undefined }>>,
): HaSetting {
  const usual = Object.fromEntries(
    Object.entries(networks).flatMap(([name, { interface: nic }]) => (nic === undefined ? [] : [[name, nic]])),
  );
  return { ...ha, servers: ha.servers.map((each) => ({ ...each, interfaces: { ...usual, ...each.interfaces } })) };
}

function asyncError(path: string): ValidationIssue {
  return exclusionError(
    'ha',
    'async',
    `a failover would lose the last changes in ${path}; remove \`async\` from that path`,
  );
}

function haErrors(ha: HaSetting, networks: readonly Network[], nodes: readonly Node[]): ValidationIssue[] {
  const direct = networks.filter(({ link }) => link.kind === 'direct');
  const home = direct.find(({ subnet }) => inNetwork(subnet, ha.vote));
  // The servers test their cables to the nodes by pinging the vote.
  if (home === undefined)
    return [
      { path: ['ha', 'vote'], message: "expected an address on the nodes' own network, one that has `interface`" },
    ];
  const errors: ValidationIssue[] = [];
  const seen = new Set<Ipv4>();
  const check = (path: readonly string[], address: Ipv4, reason: string | undefined): void => {
    const why = seen.has(address) ? 'occurs twice in `ha`' : reason;
    if (why !== undefined) errors.push({ path: ['ha', ...path], message: `${address} ${why}` });
    seen.add(address);
  };
  // A router may be the vote.
  check(['vote'], ha.vote, unusableReason({ ...home, router: undefined }, nodes, ha.vote));
  for (const { name, ip, link, interfaces } of ha.servers) {
    check(['servers', name, 'ip'], ip, unusableReason(home, nodes, ip));
    const shared = networks.find(({ subnet }) => inNetwork(subnet, link));
    check(['servers', name, 'link'], link, shared && `is in network ${shared.name}: the link needs its own cable`);
    for (const network of Object.keys(interfaces).filter((each) => !direct.some((known) => known.name === each)))
      errors.push({
        path: ['ha', 'servers', name, 'interfaces', network],
        message: `there is no network ${network} with \`interface\``,
      });
  }
  return errors;
}

function unusableReason(network: Network, nodes: readonly Node[], address: Ipv4): string | undefined {
  if (!inNetwork(network.subnet, address)) return `is not in network ${network.name}, where the vote is`;
  const node = nodes.find((each) => each.address === address);
  if (node !== undefined) return `is the address of node ${node.name}, which cannot run without the server`;
  if (isInRange(network.range, address) || isInRange(network.dynamic, address))
    return 'may be given to a PC: it is in `range` or `dynamic`';
  return reservedAddressReason(network, address);
}

function isInRange(range: AddressRange | undefined, address: Ipv4): boolean {
  const number = ipv4Number(address);
  return range !== undefined && ipv4Number(range.first) <= number && number <= ipv4Number(range.last);
}
