// The schema of farm.yaml: type, default and error message of the core's keys, joined with those of the features.
// plain-keys.ts and inherited-keys.ts have the keys from which the fields of `Farm` and `Profile` follow by themselves.
// docs/reference/farm.yaml.md describes the keys.
//
// A key's schema may also say `.meta({ public: true })`, so that `farm report` shows its value, and at the top level
// `.meta({ needsRestart: true })`, if the server reads it only when it starts.

import * as z from 'zod';
import { type Ipv4, ipv4Number, parseCidr, parseIpv4 } from '../base/addresses.ts';
import { FarmError } from '../base/errors.ts';
import { didYouMean } from '../base/validation-errors.ts';
import { powerSchemasByPath } from '../power/setting.ts';
import { optionNames, parseCustomOption } from '../protocols/dhcp/custom-options.ts';
import { rootAccessSchema, sharedObjectSchema, sharedSchema } from './access-setting.ts';
import { interfaceSchema, routeSchema } from './devices/interfaces-schema.ts';
import { diskSchema, mountSchema } from './devices/storage.ts';
import {
  type FarmOption,
  hostLabelPattern,
  identityFromMacs,
  type NodeIdentity,
  nfsProcessesMax,
  type RelayPort,
} from './farm.ts';
import type { FeatureSettings } from './feature-settings.ts';
import { featureSettings, mergeDistinct } from './features.ts';
import { parseClientId, parseRelayId, parseUuid } from './identifiers.ts';
import { bootSchema, quotaObjectSchema } from './inherited-keys.ts';
import { macsSchema } from './macs-schema.ts';
import { nicSchema } from './nic-schema.ts';
import { openmosixSchema } from './openmosix-setting.ts';
import { plainKeys, portSchema } from './plain-keys.ts';
import { maxDurationSeconds, parseDuration, sizeSchema } from './quantities.ts';
import { accountsSchema, groupSchema, groupsSchema, userSchema, usersSchema } from './users/accounts.ts';
import { serverUsersObjectSchema, serverUsersSchema } from './users/server-accounts.ts';
import { varsSchema } from './vars.ts';

function issue(context: z.RefinementCtx, expected: string): never {
  context.addIssue({ code: 'custom', message: `expected ${expected}` });
  return z.NEVER;
}

const nameSchema = z
  .string()
  .regex(hostLabelPattern, 'expected a host name: letters, digits and inner hyphens, at most 63');
const addressSchema = z
  .string()
  .transform((text, context) => parseIpv4(text) ?? issue(context, 'an IPv4 address such as 10.11.0.7'));
const cidrSchema = z
  .string()
  .transform(
    (text, context) => parseCidr(text) ?? issue(context, 'an address with prefix length such as 10.11.0.1/24'),
  );
const rangeSchema = z.string().transform((text, context): { first: Ipv4; last: Ipv4 } => {
  const [first, last, more] = text.split('-').map((part) => parseIpv4(part.trim()));
  if (first === undefined || last === undefined || more !== undefined || ipv4Number(first) > ipv4Number(last)) {
    return issue(context, 'two addresses, lower first, such as 10.11.0.10-10.11.0.250');
  }
  return { first, last };
});
const durationSchema = z
  .union([z.string(), z.number()], { error: 'expected a time such as 90s, 30m, 12h, 7d or infinite' })
  .transform(
    (value, context) =>
      parseDuration(value) ??
      issue(context, `a time such as 90s, 30m, 12h, 7d or infinite, at most ${maxDurationSeconds} s`),
  );
const clientIdSchema = z
  .string({ error: 'expected a client id as text: put it in quotes' })
  .transform(
    (text, context) =>
      parseClientId(text) ??
      issue(context, 'option 61 in hex, two bytes at least, such as 01:52:54:00:12:34:56, or text:NAME'),
  );
const relayIdSchema = z
  .string({ error: 'expected text, or hex: before hex digits, in quotes' })
  .transform(
    (text, context) => parseRelayId(text) ?? issue(context, 'text, or hex: before hex digits, 1 to 255 bytes'),
  );
const uuidSchema = z
  .string({ error: 'expected a GUID as text: put it in quotes' })
  .transform(
    (text, context) =>
      parseUuid(text) ??
      issue(context, 'a GUID such as 4c4c4544-0035-3010-8054-b4c04f4e4431, not all zeros or all ones'),
  );

const optionsSchema = z
  .record(z.string(), z.unknown())
  .nullish()
  .transform((given, context): readonly FarmOption[] => {
    const options: FarmOption[] = [];
    for (const [name, value] of Object.entries(given ?? {})) {
      const option = readOption(name, value, context);
      if (option === undefined) continue;
      const twin = options.find(({ code }) => code === option.code);
      if (twin !== undefined)
        context.addIssue({
          code: 'custom',
          path: [name],
          message: `option ${option.code} is set twice: ${twin.name} is another name for it`,
        });
      options.push(option);
    }
    return options;
  });

function readOption(name: string, value: unknown, context: z.RefinementCtx): FarmOption | undefined {
  if (value === null) {
    context.addIssue({ code: 'custom', path: [name], message: 'it is empty: expected the value of a DHCP option' });
    return undefined;
  }
  try {
    return { name, ...parseCustomOption(name, value) };
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    const known = optionNames();
    const isUnknown = !/^\d+$/.test(name) && !known.includes(name);
    const message = `${error.message}${isUnknown ? didYouMean(name, known) : ''}${error.hint === undefined ? '' : `; ${error.hint}`}`;
    context.addIssue({ code: 'custom', path: [name], message });
    return undefined;
  }
}

const unknownObjectSchema = z.strictObject({
  policy: z.enum(['ignore', 'lease', 'register']).meta({ public: true }),
  limit: z.int().min(1).max(65_535).optional().meta({ public: true }),
  window: durationSchema.optional().meta({ public: true }),
  profile: z.string().optional().meta({ public: true }),
});
/** `lease`, or `{ policy: register, limit: 32, ... }`. */
const unknownSchema = z
  .preprocess((value) => (typeof value === 'object' ? value : { policy: value }), unknownObjectSchema)
  .meta({ shortForm: { enum: unknownObjectSchema.shape.policy.options } })
  .superRefine((unknown, context) => {
    if (unknown.policy === 'register') return;
    for (const key of ['limit', 'window', 'profile'] as const) {
      if (unknown[key] !== undefined)
        context.addIssue({ code: 'custom', path: [key], message: 'this key is for `policy: register` only' });
    }
  });

const networkSchema = z.strictObject({
  interface: nicSchema.optional().meta({ public: true }),
  via: z.string().optional().meta({ public: true }),
  address: cidrSchema.meta({ public: true }),
  range: rangeSchema.optional().meta({ public: true }),
  dynamic: rangeSchema.optional().meta({ public: true }),
  router: addressSchema.optional().meta({ public: true }),
  name_servers: z.array(addressSchema).default([]).meta({ public: true }),
  lease_time: durationSchema.optional().meta({ public: true }),
  unknown: unknownSchema.optional().meta({ public: true }),
  dhcp: z.enum(['full', 'proxy', 'off']).default('full').meta({ public: true }),
  check_mac: z.boolean().default(true).meta({ public: true }),
  options: optionsSchema,
});

export const tagNamePattern = /^[a-z0-9][a-z0-9._-]{0,62}$/i;

const tagSchema = z
  .string()
  .regex(tagNamePattern, 'expected a tag: letters, digits, dots, hyphens and underscores, at most 63');

const tagsSchema = z
  .array(tagSchema)
  .default([])
  .transform((tags): readonly string[] => [...new Set(tags)]);

const profileSchema = z.strictObject({
  ...bootSchema.shape,
  inherit: z.string().optional().meta({ public: true }),
  root_access: rootAccessSchema.optional(),
  shared: z.array(sharedSchema).optional().meta({ public: true }),
  tags: tagsSchema,
  vars: varsSchema.optional(),
  options: optionsSchema,
});

const relayPortObjectSchema = z.strictObject(
  { circuit: relayIdSchema.optional(), remote: relayIdSchema.optional(), relay: addressSchema.optional() },
  {
    error: ({ code }) =>
      code === 'invalid_type' ? 'expected what the relay adds, such as { circuit: "eth0" }' : undefined,
  },
);
const relayPortSchema = relayPortObjectSchema.transform(({ circuit, remote, relay }, context): RelayPort => {
  if (circuit === undefined && remote === undefined) return issue(context, '`circuit` or `remote`, or both');
  return {
    ...(circuit === undefined ? {} : { circuit }),
    ...(remote === undefined ? {} : { remote }),
    ...(relay === undefined ? {} : { relay }),
  };
});

/** The highest node id. openMosix ids are 16 bits, 0 means "not a member". */
export const idMax = 65_535;

const roomMessage = 'expected the name of a room: letters, digits and inner hyphens, at most 63';

/** YAML makes a number of `room: 101`. */
const roomNameSchema = z
  .union([z.string(), z.int()], { error: roomMessage })
  .transform(String)
  .refine((name) => hostLabelPattern.test(name), roomMessage);

/** All keys of a room belong to features. */
const roomSchema = z.strictObject({});

export const nodeSchema = z.strictObject({
  ...bootSchema.shape,
  id: z.int().min(1).max(idMax).meta({ public: true }),
  mac: macsSchema.optional().meta({ public: true }),
  client_id: clientIdSchema.optional(),
  uuid: uuidSchema.optional(),
  relay_port: relayPortSchema.optional(),
  ip: addressSchema.meta({ public: true }),
  profile: z.string().default('default').meta({ public: true }),
  room: roomNameSchema.optional(),
  tags: tagsSchema,
  vars: varsSchema.optional(),
  options: optionsSchema,
});

const tlsSchema = z
  .strictObject({
    certificate: z.string().min(1).optional(),
    key: z.string().min(1).optional(),
    port: portSchema.default(443).meta({ public: true }),
  })
  .refine(
    ({ certificate, key }) => (certificate === undefined) === (key === undefined),
    'expected both `certificate` and `key`, or neither: then farm makes them',
  );
const viewerSchema = z
  .string()
  .transform(
    (text, context) =>
      parseCidr(text) ??
      parseCidr(`${text}/32`) ??
      issue(context, 'an IPv4 address, or a network such as 192.0.2.0/24'),
  );
const pageSchema = z.strictObject({ group: z.string().min(1).optional(), viewers: z.array(viewerSchema).optional() });
const tftpSchema = z.strictObject({
  single_port: z.boolean().default(false).meta({ public: true }),
  // RFC 2348 allows 8 to 65464. By default, blocks fit the interface's MTU.
  largest_block: z.int().min(512).max(65_464).optional().meta({ public: true }),
});
const nfsSchema = z.strictObject({ processes: z.int().min(1).max(nfsProcessesMax).optional().meta({ public: true }) });
const uploadSchema = z.strictObject({ limit: sizeSchema.default(1024 ** 3), replace: z.boolean().optional() });

/** An entry of `tags:`. Declaring a tag is optional. */
const tagSettingsSchema = z.strictObject({ vars: varsSchema.optional() });

/** The schema of a map from names to values, which may be empty, as `nodes:` is in a new farm. */
function named<Value extends z.ZodType>(values: Value) {
  return z
    .record(nameSchema, values)
    .nullish()
    .transform((map): Record<string, z.output<Value>> => map ?? {});
}

function networksSchema<Value extends z.ZodType>(network: Value) {
  return z.record(nameSchema, network).refine((all) => Object.keys(all).length > 0, 'expected at least one network');
}

function profilesSchema<Value extends z.ZodType>(profile: Value) {
  return named(profile).default({ default: profile.parse({}) });
}

const coreSchema = z.strictObject({
  name: nameSchema,
  ...plainKeys,
  local_boot: bootSchema.shape.local_boot,
  lease_time: durationSchema.default(43_200).meta({ public: true }),
  unknown: unknownSchema.default({ policy: 'ignore' }).meta({ public: true }),
  options: optionsSchema,
  tls: tlsSchema.optional().meta({ needsRestart: true }),
  page: pageSchema.optional(),
  tftp: tftpSchema.default({ single_port: false }).meta({ needsRestart: true }),
  nfs: nfsSchema.default({}).meta({ needsRestart: true }),
  upload: uploadSchema.optional(),
  reserve: z
    .union([z.literal(0), sizeSchema])
    .optional()
    .meta({ public: true }),
  ssh_between_nodes: z.boolean().optional().meta({ public: true }),
  vars: varsSchema.optional(),
  tags: z
    .record(tagSchema, tagSettingsSchema)
    .nullish()
    .transform((tags) => tags ?? {}),
  users: usersSchema,
  groups: groupsSchema,
  users_from_server: serverUsersSchema.optional(),
  networks: networksSchema(networkSchema),
  profiles: profilesSchema(profileSchema),
  rooms: named(roomSchema).default({}),
  nodes: named(nodeSchema).default({}),
});

export type FarmConfig = z.output<typeof coreSchema>;
export type NetworkConfig = FarmConfig['networks'][string];
export type NodeConfig = FarmConfig['nodes'][string];
export type UnknownPolicyConfig = FarmConfig['unknown'];

/** The maps below the keys of `bootSchema`. */
const bootMaps = {
  ...powerSchemasByPath,
  quota: quotaObjectSchema,
  openmosix: openmosixSchema,
  'interfaces.*': interfaceSchema,
  'interfaces.*.routes.*': routeSchema,
  'mounts.*': mountSchema,
  'disks.*': diskSchema,
};

const coreMaps: Readonly<Record<string, z.ZodObject>> = {
  unknown: unknownObjectSchema,
  tls: tlsSchema,
  page: pageSchema,
  tftp: tftpSchema,
  nfs: nfsSchema,
  upload: uploadSchema,
  'tags.*': tagSettingsSchema,
  users_from_server: serverUsersObjectSchema,
  'networks.*.unknown': unknownObjectSchema,
  'profiles.*.root_access': rootAccessSchema,
  'profiles.*.shared.*': sharedObjectSchema,
  'nodes.*': nodeSchema,
  'nodes.*.relay_port': relayPortObjectSchema,
  ...Object.fromEntries(
    ['profiles', 'nodes'].flatMap((of) =>
      Object.entries(bootMaps).map(([path, schema]) => [`${of}.*.${path}`, schema]),
    ),
  ),
};

interface FarmSchemas {
  readonly farm: z.ZodType<FarmConfig>;
  readonly user: z.ZodType<FarmConfig['users'][string]>;
  /** The schemas of all maps in farm.yaml, by path. `*` matches a name or list index. */
  readonly byPath: Readonly<Record<string, z.ZodObject>>;
}

let schemas: FarmSchemas | undefined;

/** Returns the schemas of farm.yaml with the keys of all features. */
export function farmSchemas(): FarmSchemas {
  schemas ??= withFeatures(featureSettings());
  return schemas;
}

function withFeatures(features: readonly FeatureSettings[]): FarmSchemas {
  const extended = <Shape extends z.ZodRawShape>(
    core: Shape,
    part: 'keys' | 'networkKeys' | 'profileKeys' | 'roomKeys' | 'userKeys' | 'groupKeys',
  ) =>
    z.strictObject(
      mergeDistinct(
        'farm.yaml key',
        core,
        features.map((feature) => feature[part]),
      ),
    );
  const network = extended(networkSchema.shape, 'networkKeys');
  const profile = extended(profileSchema.shape, 'profileKeys');
  const room = extended(roomSchema.shape, 'roomKeys');
  const user = extended(userSchema.shape, 'userKeys');
  const group = extended(groupSchema.shape, 'groupKeys');
  const farm = extended(
    {
      ...coreSchema.shape,
      networks: networksSchema(network),
      profiles: profilesSchema(profile),
      rooms: named(room).default({}),
      users: accountsSchema(user),
      groups: accountsSchema(group),
    },
    'keys',
  );
  const maps = {
    ...coreMaps,
    '': farm,
    'networks.*': network,
    'profiles.*': profile,
    'rooms.*': room,
    'users.*': user,
    'groups.*': group,
  };
  return {
    farm,
    user,
    byPath: mergeDistinct(
      'farm.yaml map',
      maps,
      features.map((feature) => feature.maps),
    ),
  };
}

/** Returns the keys that the map at `path` may have. */
export function keysAt(path: readonly PropertyKey[]): readonly string[] {
  // The keys of these maps are names. The list is by depth.
  const namedMaps: readonly (readonly string[])[] = [
    ['tags', 'users', 'groups', 'networks', 'profiles', 'rooms', 'nodes'],
    [],
    ['interfaces', 'mounts', 'disks'],
  ];
  const isName = (index: number): boolean => namedMaps[index - 1]?.includes(String(path[index - 1])) === true;
  const pattern = path.map((key, index) => (isName(index) || typeof key === 'number' ? '*' : String(key))).join('.');
  return Object.keys(farmSchemas().byPath[pattern]?.shape ?? {});
}

/** Returns the top-level keys that the server reads only when it starts, with their values. */
export function startupSettings(config: Readonly<Record<string, unknown>>): Readonly<Record<string, unknown>> {
  const keys = Object.entries(farmSchemas().byPath['']?.shape ?? {});
  return Object.fromEntries(
    keys.flatMap(([key, schema]) => (schema.meta()?.['needsRestart'] === true ? [[key, config[key]]] : [])),
  );
}

/** Returns the identities of a node of farm.yaml. */
export function identityOf({
  mac: macs = [],
  client_id: clientId,
  uuid,
  relay_port: relayPort,
}: NodeConfig): NodeIdentity {
  return {
    ...identityFromMacs(macs),
    ...(clientId === undefined ? {} : { clientId }),
    ...(uuid === undefined ? {} : { uuid }),
    ...(relayPort === undefined ? {} : { relayPort }),
  };
}
