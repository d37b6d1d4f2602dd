// Reads machines from the DHCP leases of a MikroTik router: the text of RouterOS, or the JSON of its REST API.
import { hostLabelPattern } from '../../../config/farm.ts';
import { parseClientId } from '../../../config/identifiers.ts';
import { leaveOutDisabled } from '../disabled.ts';
import { hostName } from '../host-names.ts';
import { type Imported, type IsFarmAddress, looksLikeAddress, MachineList, paddedHex } from '../imported.ts';
import { jsonRecords, type ListedRecord } from '../records.ts';
import { addLeases, type Lease, refuseLongList } from './leases.ts';
import { routerOsLeases } from './routeros.ts';

export const mikrotikSignature =
  /^#.{0,40} by RouterOS \d|^[ \t]*\/ip[ /]+dhcp-server\b|^[ \t]*(?:add|\d+) .{0,300}\bmac-address=|^[ \t]*(?:Flags: +[A-Z]\b|# +ADDRESS +MAC-ADDRESS\b)|"\.id"\s*:\s*"\*/m;

export function importMikrotik(text: string, source: string, _included: unknown, fits: IsFarmAddress): Imported {
  refuseLongList(text, source);
  const isJson = /"(?:\.id|mac-address)"\s*:/.test(text);
  const { leases, changes } = isJson ? { leases: jsonRecords(text, source), changes: [] } : routerOsLeases(text);
  const list = new MachineList('leases');
  for (const line of changes)
    list.ignored.push(`${source}:${line}: a command that changes leases; import a new export`);
  const lines = text.trimEnd().split('\n');
  if (lines.slice(-2).some((line) => line.includes('-- [Q quit|')))
    list.ignored.push(`${source}:${lines.length}: the leases after the first screen; print them with without-paging`);
  if (leases.length === 0)
    list.notes.push(`${source}: RouterOS lists all its leases with: /ip dhcp-server lease print detail file=leases`);
  const inUse = leases.filter((lease) => {
    const values = new Map(lease.fields);
    const machine = values.get('comment') || values.get('host-name') || values.get('mac-address') || 'a lease';
    return !leaveOutDisabled(list, lease.fields, `${source}:${lease.line}`, machine);
  });
  addLeases(
    list,
    inUse.map((lease) => leaseOf(list, lease, `${source}:${lease.line}`)),
    fits,
  );
  return list;
}

function leaseOf(list: MachineList, { fields }: ListedRecord, place: string): Lease {
  const values = new Map(fields.filter(([, value]) => value !== ''));
  const mac = values.get('mac-address');
  const comment = values.get('comment');
  const isShortened = values.get('host-name')?.endsWith('..') === true;
  const sentName = isShortened ? undefined : values.get('host-name');
  // A comment is often the name, but may also describe the machine.
  const name = comment !== undefined && hostLabelPattern.test(hostName(comment)) ? comment : (sentName ?? comment);
  if (isShortened && name === undefined)
    list.ignored.push(`${place}: the name of ${mac}, which the table does not show whole; use print detail`);
  // A static lease may name a pool instead of an address.
  const addresses = [values.get('address'), values.get('active-address')];
  return {
    place,
    rank: Number(!/^(?:yes|true)$/.test(values.get('dynamic') ?? '')),
    mac,
    address: addresses.find((text = '') => looksLikeAddress(text) && text !== '0.0.0.0'),
    name,
    clientId: parseClientId(paddedHex(values.get('client-id') ?? '')),
  };
}
