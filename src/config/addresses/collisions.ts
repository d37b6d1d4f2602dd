// Finds addresses that farm gives out although farm.yaml expects another machine there, and BMCs that nodes share.
import type { Ipv4 } from '../../base/addresses.ts';
import type { Power } from '../../power/setting.ts';
import { bootInterface, interfaceAddress } from '../devices/interfaces.ts';
import { type ConfigWarning, type Farm, inRange, type Node } from '../farm.ts';
import { foldNames } from '../host-range.ts';
import { mountServers } from './mount-servers.ts';
import { type Neighbour, namedAddresses } from './named-addresses.ts';

/** A node's address on one of its interfaces. */
interface Holding {
  readonly address: Ipv4;
  readonly node: Node;
  readonly interface: string;
}

/** A misplaced range can collide for thousands of nodes. */
const maxWarningsOfOneKind = 5;

/**
 * Nodes may mount from another node, so a file server's address collides only if its holder mounts from it too, or if
 * it was no node's in the farm `before` an edit.
 */
export function addressWarnings(farm: Farm, before?: Farm): readonly ConfigWarning[] {
  const named = namedAddresses(farm);
  const holdings = holdingsOf(farm);
  const foreign = before === undefined ? new Set() : foreignAddresses(before);
  const taken = holdings.flatMap((holding) => {
    const neighbour = named.get(holding.address);
    if (neighbour === undefined) return [];
    const collides = !neighbour.isFileServer || mountsFromItself(holding) || foreign.has(holding.address);
    return collides ? [takenWarning(holding, neighbour)] : [];
  });
  return [taken, poolWarnings(farm, named, holdings), bmcWarnings(farm)].flatMap(shortened);
}

function holdingsOf({ nodes }: Farm): readonly Holding[] {
  return nodes.flatMap((node) => [
    { address: node.address, node, interface: bootInterface },
    ...node.profile.interfaces.flatMap((setting) => {
      const address = setting.name === bootInterface ? undefined : interfaceAddress(setting, node)?.address;
      return address === undefined ? [] : [{ address, node, interface: setting.name }];
    }),
  ]);
}

function foreignAddresses(farm: Farm): ReadonlySet<Ipv4> {
  const addresses = new Set(namedAddresses(farm).keys());
  for (const { address } of holdingsOf(farm)) addresses.delete(address);
  return addresses;
}

function mountsFromItself({ address, node }: Holding): boolean {
  return node.profile.mounts.some((mount) => mountServers(mount).includes(address));
}

function takenWarning({ address, node, interface: name }: Holding, { role, isFileServer }: Neighbour): ConfigWarning {
  const isBoot = name === bootInterface;
  const move = isBoot
    ? `give the node another: farm node set ${node.name} ip=ADDRESS`
    : `move the interface's \`range\`, or run: farm node set ${node.name} interfaces.${name}.address=ADDRESS/PREFIX`;
  const host = isBoot ? node.name : `${node.name}-${name}`;
  return {
    message: `${node.name} gets ${address}${isBoot ? '' : ` on its interface ${name}`}, which is also the address of ${role}`,
    hint: isFileServer ? `if ${node.name} is that server, write ${host} in \`mounts\`; otherwise ${move}` : move,
  };
}

function poolWarnings(
  { networks }: Farm,
  named: ReadonlyMap<Ipv4, Neighbour>,
  holdings: readonly Holding[],
): readonly ConfigWarning[] {
  return networks.flatMap(({ name, dynamic, dhcp, server, router }) => {
    if (dynamic === undefined || dhcp !== 'full') return [];
    // A pool leaves out the server and the router by itself.
    const isLeased = (address: Ipv4): boolean => inRange(dynamic, address) && address !== server && address !== router;
    const roles = [
      ...[...named].filter(([address]) => isLeased(address)).map(([address, { role }]) => ({ address, role })),
      ...holdings
        .filter(({ address }) => isLeased(address))
        .map((each) => ({ address: each.address, role: `the interface ${each.interface} of ${each.node.name}` })),
    ];
    return roles.map(({ address, role }) => ({
      message: `\`dynamic\` of network ${name} may lease ${address}, which is also the address of ${role}`,
      hint: 'change `dynamic`, so that it leaves out this address',
    }));
  });
}

function bmcWarnings({ nodes }: Farm): readonly ConfigWarning[] {
  const users = new Map<string, string[]>();
  for (const { name, profile } of nodes) {
    const bmc = bmcText(profile.power);
    if (bmc === undefined) continue;
    const names = users.getOrInsert(bmc, []);
    names.push(name);
  }
  return [...users]
    .filter(([, names]) => names.length > 1)
    .map(([bmc, names]) => ({
      message: `${foldNames(names)} have the same BMC, ${bmc}, so farm power would switch one machine for all of them`,
      hint: 'give each node its own `address` under `power`, or its own port or Redfish `system`',
    }));
}

const usualPorts = { ipmi: 623, redfish: 443 };

/** Two settings that reach the same machine have the same text. */
function bmcText(power: Power): string | undefined {
  if (power.kind === 'wol' || power.address === undefined) return undefined;
  const [host = '', port] = power.address.toLowerCase().split(':');
  const address = port === undefined || Number(port) === usualPorts[power.kind] ? host : `${host}:${Number(port)}`;
  return power.kind === 'redfish' && power.system !== undefined ? `${address} with system ${power.system}` : address;
}

function shortened(warnings: readonly ConfigWarning[]): readonly ConfigWarning[] {
  const more = warnings.length - maxWarningsOfOneKind;
  return warnings
    .slice(0, maxWarningsOfOneKind)
    .map((warning, index) =>
      more > 0 && index === maxWarningsOfOneKind - 1
        ? { ...warning, message: `${warning.message} (and ${more} more like this)` }
        : warning,
    );
}
