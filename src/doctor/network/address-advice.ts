// Advice about the server's own address, if it is a lease or is missing. Pure.
import { inNetwork } from '../../base/addresses.ts';
import type { InterfaceAddress } from '../../base/network/interface-addresses.ts';
import { cidrText, type Network } from '../../config/farm.ts';

export interface NicAddresses {
  readonly addresses: readonly InterfaceAddress[];
  readonly hasDefaultRoute?: boolean;
}

/** Returns true if the NIC's own settings show that its network has a router or a DHCP server. */
export function isOnForeignNetwork({ addresses, hasDefaultRoute = false }: NicAddresses): boolean {
  return hasDefaultRoute || addresses.some(({ isLease }) => isLease === true);
}

/** Returns undefined unless the server's address in the network is a lease. */
export function leaseWarning(
  { name, link, server }: Network,
  { addresses }: NicAddresses,
): { readonly message: string; readonly hint: string } | undefined {
  if (!addresses.some(({ address, isLease }) => address === server && isLease === true)) return undefined;
  return {
    message: `this server's address ${server} on ${link.interface} is a DHCP lease; if it changes, running nodes hang and no PC boots`,
    hint:
      `unless the router reserves it, give ${link.interface} a static address outside the router's pool; ` +
      `whenever the address changes, correct \`address\` in network ${name} of farm.yaml`,
  };
}

/** The hint for a NIC that lacks the server's address. On a shared network, another machine may have it by now. */
export function missingAddressHint(
  { name, link, server, subnet, dhcp, checksMacs }: Network,
  nic: NicAddresses,
): string {
  const wanted = cidrText({ address: server, prefix: subnet.prefix });
  const add = `run ip addr add ${wanted} dev ${link.interface}, and make it persistent in the network configuration`;
  const isShared = dhcp !== 'full' || isOnForeignNetwork(nic);
  const current =
    nic.addresses.find(({ address }) => inNetwork(subnet, address)) ??
    nic.addresses.find(({ isLease }) => isLease === true);
  if (current === undefined)
    return isShared
      ? `check the cable and the DHCP client of ${link.interface}; only if ${server} is outside the router's pool, ${add}`
      : add;
  const range = inNetwork(subnet, current.address)
    ? ''
    : `, move \`range\`${checksMacs ? '' : ' and the nodes'} into that network`;
  const follow =
    `${link.interface} has ${cidrText(current)} now: write \`address: ${cidrText(current)}\` in network ${name} ` +
    `of farm.yaml${range}, then restart the server and the nodes`;
  return isShared
    ? `${follow}. Another machine may have ${server} by now. A static address outside the router's pool does not change`
    : `${follow}; or, if no other machine has ${server}, ${add}`;
}
