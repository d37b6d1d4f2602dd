// Makes one machine of each MAC address in a DHCP server's leases, whichever server has written them.
import { parseIpv4, parseMac } from '../../../base/addresses.ts';
import { FarmError } from '../../../base/errors.ts';
import { type IsFarmAddress, importedAddress, importedMac, type MachineList } from '../imported.ts';

export interface Lease {
  readonly place: string;
  /** The rank among a machine's leases, of which the highest counts. Most servers have a time for it. */
  readonly rank: number;
  /** Undefined for other hardware than Ethernet, such as InfiniBand. */
  readonly mac: string | undefined;
  readonly address: string | undefined;
  readonly name: string | undefined;
  readonly clientId: Buffer | undefined;
}

export interface LoggedLease extends Lease {
  readonly isActive: boolean;
}

/** The size of the longest list of leases, which has about 50,000 of ISC's. */
const maxCharacters = 16 * 2 ** 20;

/** Throws `file.too-large`. */
export function refuseLongList(text: string, source: string): void {
  if (text.length <= maxCharacters) return;
  const message = `${source} is larger than ${maxCharacters / 2 ** 20} MB`;
  throw new FarmError('file.too-large', message, "import a part of it, such as the leases of the farm's network");
}

function machineOf({ mac, clientId, place }: Lease): string {
  return parseMac(mac ?? '') ?? mac ?? clientId?.toString('hex') ?? place;
}

/** Adds the leases of a file to which the server appends each change, so that an address's last entry counts. */
export function addLoggedLeases(list: MachineList, log: readonly LoggedLease[], isFarmAddress: IsFarmAddress): void {
  const lastOfAddress = new Map(log.map((lease) => [lease.address, lease]));
  // A boot ROM sends no name, and its entry replaces that of the PC's system.
  const lastNames = new Map(log.flatMap((lease) => (lease.name === undefined ? [] : [[machineOf(lease), lease.name]])));
  const active = log
    .filter((lease) => lease.isActive && lastOfAddress.get(lease.address) === lease)
    .map((lease) => ({ ...lease, name: lease.name ?? lastNames.get(machineOf(lease)) }));
  const leaseholders = new Set(active.map(machineOf));
  const known = log.filter(({ mac, clientId }) => (mac ?? clientId) !== undefined);
  for (const [machine, leases] of Map.groupBy(known, machineOf)) {
    if (leaseholders.has(machine)) continue;
    const name = lastNames.get(machine);
    const label = name === undefined ? machine : `${name} (${machine})`;
    list.ignored.push(`${leases.at(-1)?.place}: ${label}, whose lease has ended; switch it on, and import again`);
  }
  addLeases(list, active, isFarmAddress);
}

/**
 * A machine has several leases if it has changed its network, or if its boot ROM and its system send different client
 * ids. For that reason the client id is used only without a MAC address.
 */
export function addLeases(list: MachineList, leases: readonly Lease[], isFarmAddress: IsFarmAddress): void {
  const fits = (lease: Lease): number => {
    const address = parseIpv4(lease.address ?? '');
    return Number(address !== undefined && isFarmAddress(address));
  };
  for (const ofMachine of Map.groupBy(leases, machineOf).values()) {
    // The last lease counts if ranks are equal.
    const bestFirst = ofMachine.toReversed().sort((a, b) => fits(b) - fits(a) || b.rank - a.rank);
    const [best, ...others] = bestFirst;
    if (best === undefined) continue;
    const { place, mac, address, clientId } = best;
    const name = bestFirst.find((lease) => lease.name !== undefined)?.name;
    for (const other of others)
      list.ignored.push(
        `${other.place}: ${other.address ?? 'an entry'}, a further lease of ${name ?? machineOf(best)}`,
      );
    list.add(place, name ?? mac ?? address, (read) => ({
      name: list.hostName(place, name),
      mac: read(mac, importedMac),
      clientId: mac === undefined ? clientId : undefined,
      address: read(address, importedAddress),
    }));
  }
}
