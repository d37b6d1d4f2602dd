// Reads machines from the leases of Kea's DHCPv4 server: its lease file, as csv_lease_file4.cc writes it, and the answer
// of lease4-get-all.
import { parseClientId } from '../../../config/identifiers.ts';
import { findHeading, normalizeHeading } from '../columns.ts';
import { hasValues, linesOf, rowsFrom, separators } from '../csv.ts';
import { type Imported, type IsFarmAddress, invalid, MachineList } from '../imported.ts';
import type { ReadIncluded } from '../includes.ts';
import { addLoggedLeases, type LoggedLease, refuseLongList } from './leases.ts';

/** The heading of a lease file, which a spreadsheet may have saved again in any order. */
export const keaLeasesSignature = /^(?=.{0,300}\bvalid[_ ]?lifetime\b).{0,300}\bhwaddr\b/im;

export function importKeaLeases(text: string, source: string, included: ReadIncluded, fits: IsFarmAddress): Imported {
  const list = new MachineList('leases');
  const files: (readonly LoggedLease[])[] = [];
  const read = (body: string, file: string): void => void files.push(leasesIn(body, file));
  // Kea's hourly cleanup moves all leases to these files, and Kea itself reads them in this order.
  for (const suffix of ['.2', '.1']) included(list, { path: source + suffix, place: source, isOptional: true }, read);
  if (files.length === 0 && !source.endsWith('.2'))
    list.notes.push(
      `${source}: Kea moves older leases to kea-leases4.csv.2; if it has that file, put it beside this one`,
    );
  read(text, source);
  addLoggedLeases(list, files.flat(), fits);
  return list;
}

function leasesIn(text: string, source: string): readonly LoggedLease[] {
  refuseLongList(text, source);
  const lines = linesOf(text);
  const start = findHeading(lines, separators);
  if (start === undefined) throw invalid(source, "it does not have the heading of Kea's lease file");
  const [first, ...rows] = rowsFrom(lines, start, source);
  const headings = first?.cells.map(normalizeHeading) ?? [];
  if (headings.includes('duid'))
    throw invalid(source, 'it has IPv6 leases, and nodes boot by IPv4: take kea-leases4.csv');
  return rows
    .filter((row) => hasValues(row) && row.cells[0] !== first?.cells[0])
    .map(({ line, cells }) => {
      if (cells.length <= headings.indexOf('expire')) throw invalid(`${source}:${line}`, 'this lease is cut off');
      const cell = (heading: string): string | undefined => cells[headings.indexOf(heading)] || undefined;
      const lifetime = Number(cell('validlifetime'));
      return {
        place: `${source}:${line}`,
        rank: Number(cell('expire')) - lifetime,
        mac: cell('hwaddr'),
        address: cell('address'),
        name: cell('hostname')?.replaceAll('&#x2c', ','),
        clientId: parseClientId(cell('clientid') ?? ''),
        // A row without a lifetime deletes the lease.
        isActive: lifetime !== 0 && isActiveState(cell('state')),
      };
    });
}

/** Takes the values of a lease in an answer of Kea's API. */
export function answeredLease(place: string, textOf: (key: string) => string | undefined): LoggedLease {
  return {
    place,
    rank: Number(textOf('cltt')),
    mac: textOf('hw-address'),
    address: textOf('ip-address'),
    name: textOf('hostname'),
    clientId: parseClientId(textOf('client-id') ?? ''),
    isActive: isActiveState(textOf('state')),
  };
}

/** The other states are declined, expired and released. */
function isActiveState(state = '0'): boolean {
  return Number(state) === 0 || state === 'default';
}
