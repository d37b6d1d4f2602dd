// Finds this machine in the cluster map by its interface addresses.
import type { Cidr, Ipv4 } from '../../base/addresses.ts';
import { FarmError } from '../../base/errors.ts';
import { type LocalAddress, localAddresses } from '../../base/network/local-addresses.ts';
import { type ClusterMap, ownId } from '../../cluster/map/nodes.ts';
import type { Settings } from '../settings/settings.ts';

export interface Self {
  readonly id: number;
  /** Source address: the node's main address in the map, or an alias. */
  readonly address: Ipv4;
}

/** Returns the networks that this machine is in. */
export function localNetworks(): Cidr[] {
  return localAddresses().flatMap(({ network }) => network ?? []);
}

/**
 * Returns this machine's id and address. Explicit options are binding; otherwise tries the boot address and interface,
 * then all local addresses. `known`: a configured id (setpe -p). Throws `FarmError` `map.self`, `map.ambiguous`,
 * `interface.absent`.
 */
export function identifySelf(map: ClusterMap, settings: Settings, source: string, known?: number): Self {
  const local = localAddresses();
  const all = local.map(({ address }) => address);
  const id = known ?? ownId(map, candidates(map, settings, local, all), source);
  const own = map.addresses.get(id);
  // The main address may belong to the node's gateway; use an alias then.
  const address =
    own !== undefined && (own === settings.address || all.includes(own))
      ? own
      : (all.find((one) => map.ids.get(one) === id) ?? own);
  if (address === undefined)
    throw new FarmError('map.self', `${source} has no address for node ${id}`, 'add a line for it');
  return { id, address };
}

function candidates(
  map: ClusterMap,
  settings: Settings,
  local: readonly LocalAddress[],
  all: readonly Ipv4[],
): readonly Ipv4[] {
  const of = (name: string) => local.filter((one) => one.interface === name).map(({ address }) => address);
  if (settings.address !== undefined) return [settings.address];
  if (settings.interface !== undefined) {
    const found = of(settings.interface);
    if (found.length > 0) return found;
    throw new FarmError(
      'interface.absent',
      `the interface ${settings.interface} has no IPv4 address`,
      'list them with: ip -4 -br address',
    );
  }
  const { booted } = settings;
  const preferred = [
    booted.address === undefined ? [] : [booted.address],
    booted.interface === undefined ? [] : of(booted.interface),
  ];
  return preferred.find((addresses) => addresses.some((address) => map.ids.has(address))) ?? all;
}
