// The schema of `interfaces` in farm.yaml: a node's NICs, bonds, VLANs and InfiniBand ports (docs/nodes/networks.md).
import * as z from 'zod';
import { inNetwork, ipv4Number, networkAddress, parseCidr, parseIpv4, parseMac } from '../../base/addresses.ts';
import { namedEntriesSchema, parsedSchema } from './named-entries.ts';

const bondModes = [
  'active-backup',
  '802.3ad',
  'balance-rr',
  'balance-xor',
  'balance-tlb',
  'balance-alb',
  'broadcast',
] as const;

/** A name must do for a Linux interface and as part of a host name. */
const nameSchema = z
  .string()
  .regex(/^[a-z]([a-z0-9-]{0,13}[a-z0-9])?$/, 'expected at most 15 lowercase letters, digits and inner hyphens');

const devicePattern = /^[a-z][\w-]{0,62}$/i;

const nicSchema = parsedSchema(
  'a MAC address in quotes, or a stable name such as eno2 or enp65s0f0',
  (text) => parseMac(text) ?? (devicePattern.test(text) ? text : undefined),
).refine(
  (name) => !/^eth\d+$/.test(name),
  'names such as eth1 can change with every boot; write the MAC address, or an altname that `ip link` shows on the node',
);

const rangeSchema = parsedSchema('two addresses of one subnet, such as 10.20.0.11-10.20.0.250/24', (text) => {
  const [from = '', to = '', more] = text.split('-').map((part) => part.trim());
  const first = parseIpv4(from);
  const end = parseCidr(to);
  if (first === undefined || end === undefined || more !== undefined) return undefined;
  return inNetwork(end, first) && ipv4Number(first) <= ipv4Number(end.address) ? `${first}-${to}` : undefined;
});

export const routeSchema = z.strictObject({
  to: parsedSchema('default, or a subnet such as 10.30.0.0/16', (text) => {
    if (text === 'default' || text === '0.0.0.0/0') return '0.0.0.0/0';
    const subnet = parseCidr(text);
    return subnet !== undefined && networkAddress(subnet) === subnet.address ? text : undefined;
  }),
  via: parsedSchema("a router's IPv4 address", parseIpv4),
});

export const interfaceSchema = z.strictObject({
  nic: nicSchema.optional().meta({ public: true }),
  bond: z
    .preprocess((mode) => (mode === 'lacp' ? '802.3ad' : mode), z.enum(bondModes))
    .meta({ shortForm: { enum: ['lacp'] } })
    .optional()
    .meta({ public: true }),
  ports: z
    .array(nicSchema)
    .min(1)
    .refine((nics) => new Set(nics).size === nics.length, 'a NIC is listed twice')
    .optional()
    .meta({ public: true }),
  vlan: z.int().min(1).max(4094).optional().meta({ public: true }),
  on: nameSchema.optional(),
  infiniband: z
    .string()
    .regex(devicePattern, 'expected the name of a port, such as ib0 or ibp59s0')
    .optional()
    .meta({ public: true }),
  connected: z.boolean().optional(),
  range: rangeSchema.optional().meta({ public: true }),
  address: parsedSchema('dhcp, or an address with prefix length such as 10.20.0.7/24', (text) =>
    text === 'dhcp' || parseCidr(text) !== undefined ? text : undefined,
  )
    .optional()
    .meta({ public: true }),
  mtu: z.int().min(576).max(65_520).optional().meta({ public: true }),
  routes: z.array(routeSchema).optional(),
});

export const interfacesSchema = namedEntriesSchema(nameSchema, interfaceSchema);

export type InterfaceSetting = Readonly<z.output<typeof interfaceSchema> & { name: string }>;
