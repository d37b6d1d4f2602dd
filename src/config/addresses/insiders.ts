// Tells the farm's own machines from the rest. Linux takes packets for the server's address on each of its NICs, so a
// socket that is bound to that address also hears the machines behind the others.
import { type Ipv4, inNetwork, isLoopback } from '../../base/addresses.ts';
import type { Farm } from '../farm.ts';

/** True for an address in one of the farm's networks, relayed ones included, and for the server itself. */
export function isInsider({ networks }: Pick<Farm, 'networks'>, client: Ipv4): boolean {
  return isLoopback(client) || networks.some(({ subnet }) => inNetwork(subnet, client));
}

/** True if the client may see the state of the farm without a login. It is undefined on a unix socket. */
export function mayViewFarm(farm: Pick<Farm, 'networks' | 'pageViewers'>, client: Ipv4 | undefined): boolean {
  return (
    client === undefined || isInsider(farm, client) || farm.pageViewers.some((viewers) => inNetwork(viewers, client))
  );
}
