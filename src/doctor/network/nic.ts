// Checks the server's interface and address in a network, for `farm doctor`. Pure.
import { cidrText, type Network } from '../../config/farm.ts';
import type { Finding } from '../finding.ts';
import { leaseWarning, missingAddressHint, type NicAddresses } from './address-advice.ts';

export interface ServerNic extends NicAddresses {
  readonly up: boolean;
  /** Link state; undefined if unknown. */
  readonly carrier: boolean | undefined;
  /** True for a bridge of virtual machines only, which has no link while they are off. */
  readonly isVirtual?: boolean;
}

/** `noLinkState` is the state of the finding that the NIC has no link. */
export function nicFindings(
  network: Network,
  nics: ReadonlyMap<string, ServerNic>,
  noLinkState: Finding['state'],
): readonly Finding[] {
  const { name, link, server, subnet } = network;
  if (link.kind !== 'direct') return [];
  const check = `network ${name}`;
  const wanted = `${server}/${subnet.prefix}`;
  const found = nics.get(link.interface);
  if (found === undefined) {
    return [
      {
        check,
        state: 'bad',
        message: `there is no network interface ${link.interface}`,
        hint: `correct \`interface\` in farm.yaml; this server's interfaces are ${[...nics.keys()].join(', ')}`,
      },
    ];
  }
  if (!found.up)
    return [{ check, state: 'bad', message: `${link.interface} is down`, hint: `ip link set ${link.interface} up` }];
  if (!found.addresses.some(({ address }) => address === server)) {
    return [
      {
        check,
        state: 'bad',
        message: `${link.interface} does not have the address ${server}`,
        hint: missingAddressHint(network, found),
      },
    ];
  }
  if (found.carrier === false)
    return [
      {
        check,
        state: found.isVirtual === true ? 'warn' : noLinkState,
        message: `nothing is plugged into ${link.interface}, or the device at the other end is off`,
        hint: 'check the switch, and whether the cable is in another network card',
      },
    ];
  const other = found.addresses.find(({ address, prefix }) => address === server && prefix !== subnet.prefix);
  if (other !== undefined) {
    return [
      {
        check,
        state: 'warn',
        message: `${link.interface} has the address ${cidrText(other)}, but farm.yaml says ${wanted}`,
        hint: "use the same prefix length in farm.yaml and in this server's network configuration",
      },
    ];
  }
  const lease = leaseWarning(network, found);
  if (lease !== undefined) return [{ check, state: 'warn', ...lease }];
  return [{ check, state: 'ok', message: `${wanted} on ${link.interface}` }];
}
