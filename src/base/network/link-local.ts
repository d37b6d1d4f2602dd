// Finds an interface's IPv6 link-local address in /proc/net/if_inet6 (RFC 4862). os.networkInterfaces() omits
// interfaces without carrier and does not flag tentative addresses.
import { readFileSync } from 'node:fs';
import { systemCode } from '../errors.ts';

export type LinkLocal =
  | { readonly kind: 'address'; readonly address: Buffer }
  /** Not usable yet: duplicate address detection runs for a second or two after link-up (RFC 4862 5.4). */
  | { readonly kind: 'tentative' }
  | { readonly kind: 'none' };

/** Scope of link-local addresses as the kernel writes it, IPV6_ADDR_LINKLOCAL; RFC 4291 2.5.6. */
const linkScope = 0x20;
/** Flags of linux/if_addr.h. */
const flag = { optimistic: 0x04, duplicate: 0x08, tentative: 0x40 } as const;

/** Not cached, because addresses change with the link state. */
export function linkLocal(name: string): LinkLocal {
  let table: string;
  try {
    table = readFileSync('/proc/net/if_inet6', 'utf8');
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return { kind: 'none' }; // a kernel without IPv6
    throw error;
  }
  return linkLocalIn(table, name);
}

/** Searches the text of if_inet6. Its columns are address, index, prefix length, scope, flags (all hex) and name. */
export function linkLocalIn(table: string, name: string): LinkLocal {
  let found: LinkLocal = { kind: 'none' };
  for (const line of table.split('\n')) {
    const [address = '', , , scope = '', flags = '', device] = line.trim().split(/\s+/);
    if (device !== name || Number.parseInt(scope, 16) !== linkScope || !/^[0-9a-f]{32}$/.test(address)) continue;
    const state = Number.parseInt(flags, 16);
    if ((state & flag.duplicate) !== 0) continue;
    if ((state & flag.tentative) === 0 || (state & flag.optimistic) !== 0)
      return { kind: 'address', address: Buffer.from(address, 'hex') };
    found = { kind: 'tentative' };
  }
  return found;
}
