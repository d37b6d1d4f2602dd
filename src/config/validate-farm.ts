// Validates parsed farm.yaml data and builds a Farm with defaults applied.

import { resolve } from 'node:path';
import { networkAddress } from '../base/addresses.ts';
import { isObject } from '../base/json/read.ts';
import { describeZodIssue, toValidationIssues, type ValidationIssue } from '../base/validation-errors.ts';
import type { Checked } from '../base/yaml/file.ts';
import { exportOptionHint } from './access-setting.ts';
import { placeholdersFor } from './addresses/stale-addresses.ts';
import { shortMacWarnings } from './assumptions.ts';
import {
  farmPolicyErrors,
  linkErrors,
  networkErrors,
  nodeValidator,
  noProfile,
  overlapErrors,
  policyProfileErrors,
} from './consistency.ts';
import { deviceErrors, removalErrors } from './devices/device-errors.ts';
import { configFile, ownCertificate } from './directory.ts';
import { type Farm, type Network, type Node, type Profile, type Room, serverName, type UnknownPolicy } from './farm.ts';
import { featureSettings } from './features.ts';
import { profileFor, resolveProfiles, withFarmDefaults } from './inherit.ts';
import { plainFields } from './plain-keys.ts';
import { networkFinder } from './registry.ts';
import { defaultRoom } from './rooms.ts';
import {
  type FarmConfig,
  farmSchemas,
  identityOf,
  keysAt,
  type NetworkConfig,
  type NodeConfig,
  startupSettings,
  type UnknownPolicyConfig,
} from './schema.ts';
import { sharedPathErrors } from './shared.ts';
import { openTrust } from './trust.ts';
import { accountsOf, refuseManyUsers } from './users/accounts.ts';
import type { UserConfig } from './users/plain-users.ts';
import { varsLayers } from './vars.ts';

/** By default, unknown machines are registered only during initial setup. */
const registerDefaults = { limit: 32, windowSeconds: 1800 };

/** The schema leaves `reserve` undefined, so that a feature can tell whether it was asked for. */
const defaultReserveBytes = 512 * 1024 ** 2;

/**
 * Validates the parsed `value` of the farm.yaml in `directory`. `plain` and `plainUsers` hold the nodes and users
 * that bypassed the YAML parser and are missing from `value`.
 */
export function validateFarm(
  value: unknown,
  directory: string,
  plain: ReadonlyMap<string, NodeConfig> = new Map(),
  plainUsers: ReadonlyMap<string, UserConfig> = new Map(),
): Checked<Farm> {
  const written = isObject(value) && isObject(value['users']) ? Object.keys(value['users']).length : 0;
  refuseManyUsers(written + plainUsers.size, configFile);
  const parsed = farmSchemas().farm.safeParse(value, { error: describeZodIssue });
  if (!parsed.success) return { issues: toValidationIssues(parsed.error.issues, keysAt, placesOf, exportOptionHint) };
  const data = { ...parsed.data, profiles: withFarmDefaults(parsed.data) };
  for (const [name, user] of plainUsers) data.users[name] = user;
  const unreachable = linkErrors(data.networks);
  if (unreachable.length > 0) return { issues: unreachable };
  const errors: ValidationIssue[] = [];
  const { profiles, issues: orphans } = resolveProfiles(data);
  if (orphans.length > 0) return { issues: orphans };
  const profileNames = profiles.map(({ name }) => name);
  for (const [path, unknown] of policies(data)) errors.push(...policyProfileErrors(path, unknown, profileNames));
  errors.push(...sharedPathErrors(data.profiles));
  const { users, groups, issues: accountErrors } = accountsOf(data.users, data.groups);
  errors.push(...accountErrors);
  if (errors.length > 0) return { issues: errors };
  const unknown = policyOf('', data.unknown, profiles);
  const networks = Object.entries(data.networks).map(([name, network]) =>
    networkOf(name, network, data, unknown, profiles),
  );
  for (const network of networks) errors.push(...networkErrors(network, textOf(data.networks, network.name)));
  errors.push(...overlapErrors(networks), ...farmPolicyErrors(data, networks));
  if (data.tls?.port === data.http_port)
    errors.push({ path: ['tls', 'port'], message: `port ${data.http_port} is already used as \`http_port\`` });
  const rooms = new Map(Object.keys(data.rooms).map((name) => [name, roomOf(name, data)]));
  const findRoom = (name = defaultRoom): Room => rooms.getOrInsertComputed(name, () => roomOf(name, data));
  const nodes = nodesOf(data, plain, networks, profiles, findRoom, errors);
  errors.push(...deviceErrors(data, networks, nodes), ...removalErrors(data, profiles));
  const { tls, upload } = data;
  const pemPath = (given: string | undefined): string =>
    given === undefined ? ownCertificate(directory) : resolve(directory, given);
  const core: Partial<Farm> = {
    directory,
    name: data.name,
    ...plainFields(data),
    tls:
      tls === undefined ? undefined : { certificate: pemPath(tls.certificate), key: pemPath(tls.key), port: tls.port },
    pageGroup: data.page?.group,
    pageViewers: data.page?.viewers ?? [],
    tftp: { singlePort: data.tftp.single_port, largestBlock: data.tftp.largest_block },
    nfs: { processes: data.nfs.processes },
    upload:
      upload === undefined
        ? undefined
        : { limitBytes: upload.limit, replace: upload.replace ?? true, keepsEarlier: upload.replace === undefined },
    trust: openTrust.name,
    reserve: data.reserve ?? defaultReserveBytes,
    sshBetweenNodes: data.ssh_between_nodes ?? true,
    users,
    groups,
    usersFromServer: data.users_from_server,
    leaseSeconds: data.lease_time,
    unknown,
    options: data.options,
    vars: data.vars ?? {},
    networks,
    profiles,
    rooms: [...rooms.values()],
    nodes,
    startupSettings: startupSettings(data),
    shortMacs: shortMacWarnings(writtenMacs(value)),
  };
  // The farm has all its fields only when every feature has added its own.
  const farm = core as Farm;
  for (const feature of featureSettings()) Object.assign(farm, feature.toFarm?.(data, farm));
  errors.push(...featureSettings().flatMap((feature) => feature.check?.(data, farm) ?? []));
  return errors.length > 0 ? { issues: errors } : { data: farm };
}

/** Returns the nodes' MAC addresses as they are written. `value` has passed the schema. */
function writtenMacs(value: unknown): readonly string[] {
  const { nodes } = value as { nodes?: Record<string, { mac?: string | string[] } | null> | null };
  return Object.values(nodes ?? {}).flatMap((node) => node?.mac ?? []);
}

const mainMaps = [
  ['at the top level', []],
  ['in a network', ['networks', '*']],
  ['in a profile', ['profiles', '*']],
  ['in a room', ['rooms', '*']],
  ['in a node', ['nodes', '*']],
] as const;

function placesOf(key: string): readonly string[] {
  return mainMaps.flatMap(([place, path]) => (keysAt(path).includes(key) ? [place] : []));
}

function textOf(networks: FarmConfig['networks'], name: string): NetworkConfig {
  const text = networks[name];
  if (text === undefined) throw new Error(`network ${name} was not read`);
  return text;
}

function policies({
  unknown,
  networks,
}: FarmConfig): readonly (readonly [readonly string[], UnknownPolicyConfig | undefined])[] {
  return [
    [['unknown'], unknown],
    ...Object.entries(networks).map(([name, network]) => [['networks', name, 'unknown'], network.unknown] as const),
  ];
}

function networkOf(
  name: string,
  text: NetworkConfig,
  farm: FarmConfig,
  unknown: UnknownPolicy,
  profiles: readonly Profile[],
): Network {
  const via = text.via === undefined ? undefined : textOf(farm.networks, text.via);
  const nic = (via ?? text).interface;
  if (nic === undefined) throw new Error(`network ${name} has no link`);
  const server = (via ?? text).address.address;
  const network: Network = {
    name,
    link:
      text.via === undefined ? { kind: 'direct', interface: nic } : { kind: 'relayed', via: text.via, interface: nic },
    server,
    subnet: { address: networkAddress(text.address), prefix: text.address.prefix },
    range: text.range,
    dynamic: text.dynamic,
    router: text.router,
    nameServers: text.name_servers,
    origins: { router: 'router', nameServers: 'name_servers' },
    dhcp: text.dhcp,
    // Behind a relay, the server sees only the router's MAC address.
    checksMacs: text.check_mac && text.dhcp !== 'full' && text.via === undefined,
    leaseSeconds: text.lease_time ?? farm.lease_time,
    unknown: text.unknown === undefined ? unknown : policyOf(name, text.unknown, profiles),
    options: text.options,
  };
  for (const feature of featureSettings()) Object.assign(network, feature.toNetwork?.(farm, text, network));
  return network;
}

function roomOf(name: string, farm: FarmConfig): Room {
  const text = Object.hasOwn(farm.rooms, name) ? farm.rooms[name] : undefined;
  return Object.assign({ name }, ...featureSettings().map((feature) => feature.toRoom?.(text ?? {}, farm)));
}

function policyOf(scope: string, text: UnknownPolicyConfig, profiles: readonly Profile[]): UnknownPolicy {
  if (text.policy !== 'register') return { kind: text.policy };
  const profile = profiles.find(({ name }) => name === (text.profile ?? 'default'));
  if (profile === undefined) throw new Error(`profile ${text.profile} was not checked`);
  return {
    kind: 'register',
    limit: text.limit ?? registerDefaults.limit,
    windowSeconds: text.window ?? registerDefaults.windowSeconds,
    profile,
    scope,
  };
}

/** Builds the nodes, sorted by id, and collects their validation errors. */
function nodesOf(
  farm: FarmConfig,
  plain: ReadonlyMap<string, NodeConfig>,
  networks: readonly Network[],
  profiles: readonly Profile[],
  findRoom: (name: string | undefined) => Room,
  errors: ValidationIssue[],
): readonly Node[] {
  const findNetwork = networkFinder(networks);
  const byName = new Map(profiles.map((profile) => [profile.name, profile]));
  const validateNode = nodeValidator(serverName(farm));
  const varsOf = varsLayers(farm);
  const nodes: Node[] = [];
  const texts = [...Object.entries(farm.nodes), ...plain];
  const placeholders = placeholdersFor(texts, networks);
  for (const [name, written] of texts) {
    const placeholder = placeholders.get(name);
    const text = placeholder === undefined ? written : { ...written, ip: placeholder };
    const network = findNetwork(text.ip);
    const profile = byName.get(text.profile);
    errors.push(...validateNode(name, text, network));
    if (profile === undefined)
      errors.push({ path: ['nodes', name, 'profile'], message: noProfile(text.profile, [...byName.keys()]) });
    if (network === undefined || profile === undefined) continue;
    const { id, ip, options } = text;
    const tags = text.tags.length === 0 ? profile.tags : [...new Set([...text.tags, ...profile.tags])];
    const vars = varsOf(name, text.vars, profile, tags);
    nodes.push({
      name,
      id,
      ...identityOf(text),
      address: ip,
      ...(placeholder !== undefined && { staleAddress: written.ip }),
      network,
      profile: profileFor(name, text, profile, farm.profiles),
      room: findRoom(text.room),
      tags,
      vars,
      options,
    });
  }
  return nodes.sort((a, b) => a.id - b.id);
}
