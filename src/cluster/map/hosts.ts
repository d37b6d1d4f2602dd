// Reads /etc/hosts (hosts(5)), the only place where openmosix.map may look up a host name.
import { type Ipv4, parseIpv4 } from '../../base/addresses.ts';

/** IPv4 addresses in file order, by lower-case host name. */
export type Hosts = ReadonlyMap<string, readonly Ipv4[]>;

/** Reads the file. Lines with IPv6 or unreadable addresses are ignored, as the C library does. */
export function parseHosts(text: string): Hosts {
  const hosts = new Map<string, Ipv4[]>();
  for (const line of text.split('\n')) {
    const [word = '', ...names] = line.replace(/#.*/, '').trim().split(/\s+/);
    const address = parseIpv4(word);
    if (address === undefined) continue;
    for (const name of names) {
      const known = hosts.get(name.toLowerCase());
      if (known === undefined) hosts.set(name.toLowerCase(), [address]);
      else known.push(address);
    }
  }
  return hosts;
}
