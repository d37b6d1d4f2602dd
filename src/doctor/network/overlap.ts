// Finds other interfaces of this machine that are in a farm's network, such as an uplink whose address was copied.
import { type Cidr, inNetwork } from '../../base/addresses.ts';
import { cidrText, type Network } from '../../config/farm.ts';
import type { Finding } from '../finding.ts';

/** The server's own address is a conflict only on the uplink, because a tunnel or a bridge may have it too. */
export function overlapFindings(
  { name, link, server, subnet }: Network,
  nics: ReadonlyMap<string, { readonly addresses: readonly Cidr[]; readonly hasDefaultRoute?: boolean }>,
): readonly Finding[] {
  if (link.kind !== 'direct') return [];
  const overlaps = (other: Cidr, isUplink: boolean): boolean =>
    (isUplink || other.address !== server) && inNetwork(subnet, other.address) && inNetwork(other, server);
  return [...nics]
    .filter(([nic]) => nic !== link.interface)
    .flatMap(([nic, { addresses, hasDefaultRoute = false }]) =>
      addresses
        .filter((other) => overlaps(other, hasDefaultRoute))
        .map(
          (other): Finding => ({
            check: `network ${name}`,
            state: 'warn',
            message: `${nic} has ${cidrText(other)}, in the same network as ${link.interface}, so packets may leave by the wrong interface`,
            hint: `give \`address\` and \`range\` in farm.yaml a network that ${nic} is not in`,
          }),
        ),
    );
}
