// Judges whether the addresses that another DHCP server offers fit the farm's network. Pure.
import { inNetwork } from '../../base/addresses.ts';
import { cidrText, type Network } from '../../config/farm.ts';
import type { NicAddresses } from '../network/address-advice.ts';
import type { Verdict } from './boot-findings.ts';
import { type Offer, offersText, serversOf } from './offers.ts';

/** Returns a finding if one of `leases` has an address of this server. It is `bad` if that lease is a node's. */
export function serverAddressOffered(
  { link, server }: Network,
  leases: readonly Offer[],
  nic: NicAddresses | undefined,
): Verdict | undefined {
  const own = [server, ...(nic?.addresses.map(({ address }) => address) ?? [])];
  const clashes = leases.filter(({ address }) => address !== undefined && own.includes(address));
  const clash = clashes.find(({ node }) => node !== undefined) ?? clashes[0];
  if (clash === undefined) return undefined;
  return {
    state: clash.node === undefined ? 'warn' : 'bad',
    message: `${offersText([clash])}, which is this server's own; a PC that takes it cannot boot, and can cut the others off from the server`,
    hint:
      `on ${clash.server}, take ${clash.address} out of the pool and out of other machines' reservations; ` +
      `if you cannot, give ${link.interface} a static address outside the pool, and correct \`address\` in farm.yaml`,
  };
}

/** Returns a finding if one of `leases` is outside the farm's network. */
export function wrongNetwork(network: Network, leases: readonly Offer[]): Verdict | undefined {
  const { subnet } = network;
  const outside = leases.filter(({ address }) => address !== undefined && !inNetwork(subnet, address));
  const [first] = outside;
  if (first === undefined) return undefined;
  const hasRightServer = leases.some(({ server }) => !outside.some((each) => each.server === server));
  return {
    state: 'bad',
    message: `${offersText(outside)}, which is outside the farm's network ${cidrText(subnet)}, so a PC that takes it cannot boot`,
    hint: hasRightServer
      ? `find out why ${serversOf(outside)} answers here too; it may be a second router that was plugged in by mistake`
      : followHint(network, first),
  };
}

/** Returns a warning if one of `leases` has another netmask than the farm's network. */
export function wrongNetmask(network: Network, leases: readonly Offer[]): Verdict | undefined {
  const { subnet } = network;
  const offer = leases.find(({ prefix }) => prefix !== undefined && prefix !== subnet.prefix);
  if (offer?.prefix === undefined) return undefined;
  const effect =
    offer.prefix < subnet.prefix
      ? 'a PC that gets an address outside it cannot boot'
      : 'a PC may not reach this server or other nodes directly';
  return {
    state: 'warn',
    message: `the netmask from ${offer.server} is /${offer.prefix}, but the farm's network is ${cidrText(subnet)}; ${effect}`,
    hint: followHint(network, offer),
  };
}

/** Says how to give the farm the network of the lease. */
function followHint({ name, link, server, subnet }: Network, { address, prefix }: Offer): string {
  if (address === undefined || prefix === undefined || !inNetwork({ address, prefix }, server))
    return `give \`address\` in network ${name} this server's address and prefix length in that network, and move \`range\` there`;
  const wanted = cidrText({ address: server, prefix });
  const range = prefix > subnet.prefix ? ', keep `range` and the nodes inside it' : '';
  return `give ${link.interface} the address ${wanted}, write \`address: ${wanted}\` in network ${name}${range}, and restart the server`;
}
