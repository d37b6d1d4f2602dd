// Lists the IPv4 addresses of this machine's cards by ip-address(8). os.networkInterfaces() leaves out cards without a cable.
import { execFileSync } from 'node:child_process';
import { type Cidr, parseCidr } from '../addresses.ts';
import { isInstalled } from '../processes.ts';
import { localAddresses } from './local-addresses.ts';

/** Returns a function that gives the addresses of a card. Without the program ip, whose lack `farm doctor` reports, only cards with a link have any. */
export function cardAddresses(): (card: string) => readonly Cidr[] {
  const all = isInstalled('ip') ? listedByIp() : localAddresses();
  return (card) => all.flatMap((each) => (each.interface === card ? (each.network ?? []) : []));
}

function listedByIp(): readonly { readonly interface: string; readonly network: Cidr | undefined }[] {
  const text = execFileSync('ip', ['-o', '-4', 'address'], { encoding: 'utf8' });
  // The address of a point-to-point link has no prefix length of its own.
  const lines = text.matchAll(/^\d+: (\S+) +inet ([\d.]+)(\/\d+)?/gm);
  return [...lines].map(([, name = '', address, prefix = '/32']) => ({ interface: name, network: parseCidr(`${address}${prefix}`) }));
}
