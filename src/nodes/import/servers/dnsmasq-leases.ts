// Reads machines from dnsmasq's lease file, as lease_update_file() in its lease.c writes it. A line has the expiry time,
// the hardware address, the IP address, the name and the client id, with `*` for a missing value.
import { parseClientId } from '../../../config/identifiers.ts';
import { type Imported, type IsFarmAddress, MachineList, wrongValue } from '../imported.ts';
import { addLeases, type Lease } from './leases.ts';

/** Returns true if a line is an IPv4 lease, or has the server's DUID, which precedes the IPv6 leases. */
export function isLeaseFile(text: string): boolean {
  return /^[ \t]*(?:\d+[ \t]+[0-9a-f]{2}[:-][0-9a-f:]*[ \t]+[\d.]+[ \t]+\S+[ \t]+(?:\*|[0-9a-f]{2}(?::[0-9a-f]{2})+)|duid [0-9a-f:]+)[ \t]*$/im.test(
    text,
  );
}

export function importLeases(text: string, source: string, isFarmAddress: IsFarmAddress): Imported {
  const list = new MachineList('leases');
  const leases = text.split('\n').flatMap((line, index) => leaseOf(list, line.trim(), `${source}:${index + 1}`) ?? []);
  addLeases(list, leases, isFarmAddress);
  return list;
}

function leaseOf(list: MachineList, line: string, place: string): Lease | undefined {
  // These lines say more about the server or about a lease, and name no machine.
  if (/^(?:$|#|(?:duid|agent-info|vendorclass)\s)/.test(line)) return undefined;
  const [expiry = '', hardware = '', address, ...rest] = line.split(/\s+/);
  const [name, clientId] = rest.map((word) => (word === '*' ? undefined : word));
  if (!/^\d+$/.test(expiry) || address === undefined || rest.length === 0) {
    const reason = wrongValue('this line is not a lease', 'expected a time, a MAC address, an IP address and a name');
    list.refused.push({ place, machine: undefined, reasons: [reason] });
    return undefined;
  }
  if (address.includes(':')) {
    list.ignored.push(`${place}: the IPv6 lease of ${name ?? address}, because nodes boot by IPv4`);
    return undefined;
  }
  const mac = /^[0-9a-f]{2}-[^-]*$/i.test(hardware) ? undefined : hardware;
  // A lease that never expires has the time 0.
  const rank = Number(expiry) || Number.MAX_SAFE_INTEGER;
  return { place, rank, mac, address, name, clientId: parseClientId(clientId ?? '') };
}
