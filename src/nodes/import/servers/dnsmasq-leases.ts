// Reads machines from dnsmasq's lease file, as lease_update_file() in its lease.c writes it. A line has the expiry time,
// the hardware address, the IP address, the name and the client id, with `*` for a missing value.
import { parseIpv4 } from '../../../base/addresses.ts';
import { parseClientId } from '../../../config/identifiers.ts';
import {
  type Imported,
  type IsFarmAddress,
  importedAddress,
  importedMac,
  MachineList,
  wrongValue,
} from '../imported.ts';

interface Lease {
  readonly place: string;
  readonly expirySeconds: number;
  /** Undefined for other hardware than Ethernet, such as InfiniBand. */
  readonly mac: string | undefined;
  readonly address: string;
  readonly name: string | undefined;
  readonly clientId: string | undefined;
}

/** Returns true if a line is an IPv4 lease, or has the server's DUID, which precedes the IPv6 leases. */
export function isLeaseFile(text: string): boolean {
  return /^[ \t]*(?:\d+[ \t]+[0-9a-f]{2}[:-][0-9a-f:]*[ \t]+[\d.]+[ \t]+\S+[ \t]+(?:\*|[0-9a-f]{2}(?::[0-9a-f]{2})+)|duid [0-9a-f:]+)[ \t]*$/im.test(
    text,
  );
}

export function importLeases(text: string, source: string, isFarmAddress: IsFarmAddress): Imported {
  const list = new MachineList('leases');
  const byMachine = new Map<string, Lease[]>();
  for (const [index, line] of text.split('\n').entries()) {
    const lease = leaseOf(list, line.trim(), `${source}:${index + 1}`);
    if (lease === undefined) continue;
    const key = lease.mac?.toLowerCase() ?? lease.clientId ?? lease.place;
    const leases = byMachine.getOrInsert(key, []);
    leases.push(lease);
  }
  for (const leases of byMachine.values()) addMachine(list, leases, isFarmAddress);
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
  return { place, expirySeconds: Number(expiry) || Number.MAX_SAFE_INTEGER, mac, address, name, clientId };
}

/**
 * A machine has several leases if it has changed its network, or if its boot ROM and its system send different client
 * ids. For that reason the client id is used only without a MAC address.
 */
function addMachine(list: MachineList, leases: readonly Lease[], isFarmAddress: IsFarmAddress): void {
  const fits = (lease: Lease): number => {
    const address = parseIpv4(lease.address);
    return Number(address !== undefined && isFarmAddress(address));
  };
  const bestFirst = [...leases].sort((a, b) => fits(b) - fits(a) || b.expirySeconds - a.expirySeconds);
  const [best, ...others] = bestFirst;
  if (best === undefined) return;
  const { place, mac, address, clientId } = best;
  const name = bestFirst.find((lease) => lease.name !== undefined)?.name;
  for (const other of others)
    list.ignored.push(`${other.place}: ${other.address}, a further lease of ${name ?? mac ?? clientId}`);
  list.add(place, name ?? mac ?? address, (read) => ({
    name: list.hostName(place, name),
    mac: read(mac, importedMac),
    clientId: mac === undefined ? parseClientId(clientId ?? '') : undefined,
    address: read(address, importedAddress),
  }));
}
