// Lists local IPv4 addresses with ip-address(8), because os.networkInterfaces() omits interfaces without carrier.
import { execFileSync } from 'node:child_process';
import { type Cidr, parseCidr } from '../addresses.ts';
import { isInstalled } from '../processes.ts';
import { localAddresses } from './local-addresses.ts';

export interface InterfaceAddress extends Cidr {
  /** True if the address has a limited lifetime, which is how DHCP clients set it. */
  readonly isLease?: boolean;
}

/**
 * Returns a lookup from interface to addresses. If ip is missing (`farm doctor` reports that), it covers only
 * interfaces with carrier.
 */
export function interfaceAddresses(): (nic: string) => readonly InterfaceAddress[] {
  const all = isInstalled('ip') ? listedByIp() : localAddresses();
  return (nic) => all.flatMap((each) => (each.interface === nic ? (each.network ?? []) : []));
}

function listedByIp(): readonly { readonly interface: string; readonly network: InterfaceAddress | undefined }[] {
  const text = execFileSync('ip', ['-o', '-4', 'address'], { encoding: 'utf8' });
  // The address of a point-to-point link has no prefix length of its own.
  const lines = text.matchAll(/^\d+: (\S+) +inet ([\d.]+)(\/\d+)?(.*)/gm);
  return [...lines].map(([, name = '', address, prefix = '/32', flags = '']) => {
    const network = parseCidr(`${address}${prefix}`);
    return {
      interface: name,
      network: network && flags.includes(' dynamic ') ? { ...network, isLease: true } : network,
    };
  });
}
