// Builds the overlay template context. See docs/reference/templates.md.

import { type Ipv4, ipv4FromNumber, type Mac } from '../base/addresses.ts';
import { hmac } from '../base/secrets.ts';
import { subordinateRanges } from '../config/edit/history/subordinate-ranges.ts';
import {
  type Farm,
  type FarmOption,
  fqdn,
  type Network,
  type Node,
  nfsdPaths,
  type Profile,
  serverName,
} from '../config/farm.ts';
import { featureSettings, mergeDistinct } from '../config/features.ts';
import type { NodeTrust } from '../config/node-trust.ts';
import { openmosixLines } from '../config/openmosix-setting.ts';
import { type HostKey, hostKeySeed, hostKeyText, publicPoint } from '../config/ssh-keys.ts';
import { trustOf } from '../config/trust.ts';
import type { UserAccount } from '../config/users/accounts.ts';
import { usersWithPrivateHomes } from '../config/users/private-homes.ts';
import { firstIdOf } from '../config/users/subordinate-ids.ts';
import { mergeVars } from '../config/vars.ts';
import type { RenderContext } from '../templating/scopes.ts';
import { hasNetworkFiles, interfaceValues, storageValues } from './device-values.ts';

/**
 * Missing values are omitted rather than empty, because templates test for them. `key` is the farm secret and `map` the
 * text of openmosix.map.
 */
export function templateValues(
  farm: Farm,
  key: Buffer,
  map: string,
  hostKey = (node: string): HostKey => derivedHostKey(key, node),
): RenderContext {
  const [main] = farm.networks;
  const server = serverName(farm);
  const trust = trustOf(farm);
  const networkFiles = hasNetworkFiles(farm);
  // `readFarm` reports the warnings.
  const { ranges } = subordinateRanges(farm, false);
  const ofCore = {
    name: farm.name,
    ...(farm.domain === '' ? {} : { domain: farm.domain }),
    httpPort: farm.httpPort,
    servers: main === undefined ? [] : [{ name: server, fqdn: fqdn(farm, { name: server }), address: main.server }],
    addresses: [...new Set(farm.networks.map((network) => network.server))],
    nameServers: [...new Set(farm.networks.flatMap(({ nameServers }) => nameServers))],
    networkFiles,
    networkd: networkFiles || farm.nodes.some(({ profile }) => profile.interfaces.length > 0),
    sshKeys: farm.sshKeys,
    sshBetweenNodes: farm.sshBetweenNodes,
    map: map.trimEnd(),
    key: agentKey(key).toString('hex'),
  };
  const ofFeatures = featureSettings().map((feature) => feature.templateValues?.(farm, key));
  return {
    farm: mergeDistinct('template value', ofCore, ofFeatures),
    vars: farmVars(farm),
    nodes: nodesValues(farm, key, hostKey),
    networks: farm.networks.map((network) => networkValues(network, trust)),
    users: farm.users.map((user) => userValues(trust.accountForNodes(user), ranges.get(user.uid))),
    groups: farm.groups,
    memberships: farm.users.flatMap((user) => user.groups.map((group) => ({ user: user.name, group }))),
  };
}

/** Returns a user's template values. Nodes get nothing that features add, and no password or keys of a locked account. */
function userValues(user: UserAccount, range: number | undefined): { readonly name: string } {
  const { name, uid, gid, fullName, home, shell, groups, password, mustChangePassword, quota, locked, expires } = user;
  const values = { name, uid, gid, home, shell, groups, sshKeys: locked ? [] : user.sshKeys };
  return {
    ...values,
    ...(fullName !== undefined && { fullName }),
    ...(password !== undefined && !locked && { password }),
    ...(mustChangePassword && { mustChangePassword }),
    ...(range !== undefined && { subordinateId: firstIdOf(range) }),
    ...(quota !== undefined && { quota }),
    ...(locked && { locked }),
    ...(expires !== undefined && { expires, expiresMicroseconds: `${Date.parse(expires)}000` }),
  };
}

/** Returns the farm-wide `vars`. */
function farmVars({ vars }: Farm): object {
  return mergeVars([{ where: 'farm', vars }]).vars;
}

function derivedHostKey(key: Buffer, node: string): HostKey {
  const seed = hostKeySeed(key, node);
  return hostKeyText(seed, publicPoint(seed));
}

/** Nodes share their network and profile objects, so a template is rendered once per distinct input. */
function nodesValues(farm: Farm, key: Buffer, hostKey: (node: string) => HostKey): RenderContext['nodes'] {
  const trust = trustOf(farm);
  const network = memoized((of: Network) => networkValues(of, trust));
  const profile = memoized((of: Profile) => ({
    shared: of.shared.map(({ path, tags, access: { readOnly, squash, anonuid, anongid } }) => ({
      path,
      access: readOnly ? 'ro' : 'rw',
      squash,
      anonuid,
      anongid,
      tags,
      nfsd: nfsdPaths(farm).includes(path),
    })),
    byNfsd: of.shared.map(({ path }) => path).filter((path) => nfsdPaths(farm).includes(path)),
    homes: usersWithPrivateHomes(farm.users, of)
      .filter(({ hasLeft }) => !hasLeft)
      .map(({ home, uid, gid }) => ({ path: home, uid, gid })),
    openmosix: openmosixLines(of.openmosix),
    ...storageValues(of),
  }));
  const vars = memoized((layers: Node['vars']) => mergeVars(layers).vars);
  const servers = memoized((of: Network) =>
    memoized((by: Profile) => ntpServers([by.options, of.options, farm.options])),
  );
  return farm.nodes.map((node) => {
    const { shared, byNfsd, homes, openmosix, mounts, disks, neededMounts, scratch } = profile(node.profile);
    const values = {
      name: node.name,
      fqdn: fqdn(farm, node),
      id: node.id,
      address: node.address,
      otherMacs: node.otherMacs ?? noMacs,
      network: network(node.network),
      profile: node.profile.name,
      room: node.room.name,
      image: node.profile.image,
      consoleLogin: node.profile.consoleLogin,
      alwaysOn: node.profile.alwaysOn,
      tags: node.tags,
      interfaces: interfaceValues(farm, node),
      mounts,
      disks,
      neededMounts,
      shared,
      nfsdPaths: byNfsd,
      homes,
      openmosix,
      vars: vars(node.vars),
      ntpServers:
        node.options.length > 0
          ? ntpServers([node.options, node.profile.options, node.network.options, farm.options])
          : servers(node.network)(node.profile),
      machineId: machineId(key, node),
      sshHostKey: hostKey(node.name),
    };
    if (scratch !== undefined) Object.assign(values, { scratch });
    const ownKey = trust.ownKey(key, node);
    if (ownKey !== undefined) Object.assign(values, { key: ownKey.toString('latin1') });
    return node.mac === undefined ? values : Object.assign(values, { mac: node.mac });
  });
}

const noMacs: readonly Mac[] = [];

function memoized<Key extends object, Value>(make: (key: Key) => Value): (key: Key) => Value {
  const known = new Map<Key, Value>();
  return (key) => {
    const value = known.get(key) ?? make(key);
    known.set(key, value);
    return value;
  };
}

function networkValues({ name, subnet, server, router, dhcp }: Network, trust: NodeTrust) {
  const nfsServer = trust.serverAddress({ server });
  return { name, ...subnet, server, nfsServer, dhcp, ...(router === undefined ? {} : { router }) };
}

/** Returns the NTP servers of DHCP option 42 (RFC 2132 8.3) in the first list of `options` that has any. */
export function ntpServers(options: readonly (readonly FarmOption[])[]): readonly Ipv4[] {
  const data = options.flat().find(({ code }) => code === 42)?.value ?? Buffer.alloc(0);
  return Array.from({ length: Math.floor(data.length / 4) }, (_, index) =>
    ipv4FromNumber(data.readUInt32BE(index * 4)),
  );
}

/** Derives machine-id(5) from the MAC address or name. It differs between farms and does not reveal the hardware. */
function machineId(key: Buffer, node: Node): string {
  return hmac(key, `machine-id\0${node.mac ?? node.name}`)
    .toString('hex')
    .slice(0, 32);
}

/** Returns the secret that all nodes share. It is derived, so that no node has the key of the server's file handles. */
function agentKey(key: Buffer): Buffer {
  return hmac(key, 'agent');
}

/** Returns the nodes' signing key as they read it from /etc/farm/key. */
export function nodesKey(key: Buffer): Buffer {
  return Buffer.from(agentKey(key).toString('hex'), 'latin1');
}

/** Returns what a node reads from /etc/farm/key. */
export function keyOfNode(key: Buffer, farm: Pick<Farm, 'trust'>, node: Pick<Node, 'name'>): Buffer {
  return trustOf(farm).ownKey(key, node) ?? nodesKey(key);
}
