// Finds a machine table's header row and recognizes common column names.
import { parseMac } from '../../base/addresses.ts';

export const csvColumns = ['name', 'id', 'mac', 'ip', 'profile', 'tags', 'uuid', 'client_id'] as const;
/** FOG's export has the groups of a host in `associations`. */
const knownColumns = [...csvColumns, 'associations'] as const;
type KnownColumn = (typeof knownColumns)[number];
/** A Windows DHCP server has a MAC address or a client id in `unique_id`, and the state of a lease in `state`. */
export type Column = KnownColumn | 'unique_id' | 'state';

/** Matched against normalized headings. */
const headings: Readonly<Record<KnownColumn, RegExp>> = {
  name: /^(?:(?:host|computer|node)(?:name)?|(?:machine|device|client|pc|dns|osdcomputer|rechner)?name|rechner|fqdn|nom|nombre|nome)$/,
  id: /^(?:node)?id$/,
  mac: /^(?:(?:pri|primary|admin|pxe|boot|host|lan|ethernet|wired|adresse|direccion)?mac(?:s|id|add?r(?:ess(?:es?)?)?)?|(?:hw|hardware|ethernet|physical)addr(?:ess)?)$/,
  ip: /^(?:(?:primary|admin|pxe|host|lan|static|fixed|reserved|adresse|direccion)?ip(?:v4)?(?:add?r(?:esse?)?)?|(?:fixed)?address)$/,
  profile: /^profile$/,
  tags: /^tags$/,
  uuid: /^(?:smbios|system|bios)?[ug]uid$/,
  client_id: /^clientid$/,
  associations: /^associations$/,
};

/** Lowercases and strips accents, spaces and punctuation. */
export function normalizeHeading(heading: string): string {
  return heading
    .toLowerCase()
    .normalize('NFD')
    .replace(/[([].*/, '')
    .replace(/[\s\p{M}_#*:.?'-]/gu, '');
}

/** Maps a heading such as `MAC Address`, `IP (room 1, left)` or `#node` to a known column. */
export function columnOf(heading: string): KnownColumn | undefined {
  const word = normalizeHeading(heading);
  return knownColumns.find((column) => headings[column].test(word));
}

/** The remark of a heading such as `MAC (Wi-Fi)`, whose column is not that of the NIC that boots. */
const otherNicRemark = /[([].*\b(?:wlan|wi-?fi|wireless|bmc|ipmi|ilo|i?drac|old|alt)\b/i;

/** Ranks ambiguous headings last: `Name` and `Address` may be a person's, and `Node` is often a number. */
function vagueness(heading: string): number {
  if (otherNicRemark.test(heading)) return 3;
  const word = normalizeHeading(heading);
  return word === 'node' ? 2 : Number(/^(?:address|name|nom|nombre|nome|host|computer|rechner)$/.test(word));
}

/** The headings of PowerShell's DhcpServer module, and of the DHCP console's Export List. */
const windowsHeadings: ReadonlyMap<string, Column> = new Map([
  ['clientid', 'unique_id'],
  ['uniqueid', 'unique_id'],
  ['clientipaddress', 'ip'],
  ['addressstate', 'state'],
]);

/**
 * Maps each heading of a row. A table is taken for that of a Windows DHCP server if it has `ClientId` or `Unique ID`
 * and no column of MAC addresses. farm's `client_id` and Kea's `client-id` are always option 61.
 */
function everyColumnOf(cells: readonly string[]): readonly (Column | undefined)[] {
  const columns = cells.map(columnOf);
  const windows = cells.map((cell) => windowsHeadings.get(normalizeHeading(cell)));
  const isWindows =
    windows.includes('unique_id') &&
    !columns.includes('mac') &&
    (columns.includes('client_id') || !columns.includes('uuid')) &&
    !cells.some((cell) => /client[_-]id/i.test(cell));
  if (!isWindows) return columns;
  const idColumn = columns.includes('client_id') ? columns.indexOf('client_id') : windows.indexOf('unique_id');
  return windows.map((column, index) =>
    column === 'unique_id' && index !== idColumn ? undefined : (column ?? columns[index]),
  );
}

/** Maps headings to columns. Among synonyms, the first most specific one wins. */
export function columnsOf(cells: readonly string[]): readonly (Column | undefined)[] {
  const columns = everyColumnOf(cells);
  const found = cells.map((cell, index) => ({ column: columns[index], rank: vagueness(cell) }));
  const bestFirst = [...found].sort((a, b) => a.rank - b.rank);
  return found.map((each) =>
    bestFirst.find(({ column }) => column === each.column) === each ? each.column : undefined,
  );
}

/** The header row's zero-based line index and cell separator. */
export interface Heading {
  readonly index: number;
  readonly separator: string;
}

const identifierColumns: ReadonlySet<Column | undefined> = new Set(['mac', 'uuid', 'client_id', 'unique_id']);

/** A title, blank lines and a date may precede the header. */
const maxHeadingLines = 20;

/**
 * Finds the header, which must name an identifier column. Picks the line and separator yielding the most known columns,
 * since a title may read "MAC addresses" and headings may contain other separators.
 */
export function findHeading(lines: readonly string[], separators: readonly string[]): Heading | undefined {
  const top = lines.slice(0, maxHeadingLines).map((line) => line.replaceAll('"', ''));
  const end = top.findIndex(
    (line) => !line.startsWith('#') && line.split(/[\s,;|]/).some((word) => parseMac(word) !== undefined),
  );
  const [best] = (end < 0 ? top : top.slice(0, end))
    .flatMap((line, index) =>
      separators.map((separator) => ({ index, separator, columns: everyColumnOf(line.split(separator)) })),
    )
    .filter(({ columns }) => columns.some((column) => identifierColumns.has(column)))
    .filter(({ index, columns }) => columns.length > 1 || top[index]?.startsWith('#') !== true)
    .sort((a, b) => countKnown(b.columns) - countKnown(a.columns) || b.index - a.index);
  return best;
}

function countKnown(columns: readonly unknown[]): number {
  return columns.filter((column) => column !== undefined).length;
}
