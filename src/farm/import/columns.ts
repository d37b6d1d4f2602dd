// Finds the heading of a table of machines, and the columns by the names that spreadsheets and other programs give them.
import { parseMac } from '../../base/addresses.ts';

export const csvColumns = ['name', 'id', 'mac', 'ip', 'profile', 'tags', 'uuid', 'client_id'] as const;
/** FOG's export has the groups of a host in `associations`. */
const knownColumns = [...csvColumns, 'associations'] as const;
export type Column = (typeof knownColumns)[number];

/** Headings in small letters, without accents, blanks and signs. */
const headings: Readonly<Record<Column, RegExp>> = {
  name: /^(?:(?:host|computer|node)(?:name)?|(?:machine|device|client|pc|dns|osdcomputer|rechner)?name|rechner|fqdn|nom|nombre|nome)$/,
  id: /^id$/,
  mac: /^(?:(?:pri|primary|admin|pxe|boot|host|lan|ethernet|wired|adresse|direccion)?mac(?:s|id|add?r(?:ess(?:es?)?)?)?|(?:hw|hardware|ethernet|physical)addr(?:ess)?)$/,
  ip: /^(?:(?:primary|admin|pxe|host|lan|static|adresse|direccion)?ip(?:v4)?(?:add?r(?:esse?)?)?|(?:fixed)?address)$/,
  profile: /^profile$/,
  tags: /^tags$/,
  uuid: /^(?:smbios|system|bios)?[ug]uid$/,
  client_id: /^clientid$/,
  associations: /^associations$/,
};

/** Returns a heading in small letters, without accents, blanks and signs. */
export function wordOf(heading: string): string {
  return heading
    .toLowerCase()
    .normalize('NFD')
    .replace(/[([].*/, '')
    .replace(/[\s\p{M}_#*:.'-]/gu, '');
}

/** Returns the column that a heading means: `MAC Address`, `IP (room 1, left)`, `#node`. */
function columnOf(heading: string): Column | undefined {
  const word = wordOf(heading);
  return knownColumns.find((column) => headings[column].test(word));
}

/** Returns a higher number for a heading that gives way to others: `Name` and `Address` may be a person's, and `Node` often has numbers only. */
function vagueness(heading: string): number {
  const word = wordOf(heading);
  return word === 'node' ? 2 : Number(/^(?:address|name|nom|nombre|nome|host|computer|rechner)$/.test(word));
}

/** Returns the column of each heading. Among headings that mean the same, the first exact one has the values. */
export function columnsOf(cells: readonly string[]): readonly (Column | undefined)[] {
  const found = cells.map((cell) => ({ column: columnOf(cell), rank: vagueness(cell) }));
  const bestFirst = [...found].sort((a, b) => a.rank - b.rank);
  return found.map((each) => (bestFirst.find(({ column }) => column === each.column) === each ? each.column : undefined));
}

/** The line of the heading, counted from 0, and the character between the cells. */
export interface Heading {
  readonly index: number;
  readonly separator: string;
}

/** A title, an empty line and a date may stand above the heading. */
const headingWithin = 20;

/**
 * Finds the line above the first machine that names a column to know machines by. Line and separator are those that give the most known columns:
 * a title may be "MAC addresses", and other separators may stand inside a heading.
 */
export function findHeading(lines: readonly string[], separators: readonly string[]): Heading | undefined {
  const top = lines.slice(0, headingWithin).map((line) => line.replaceAll('"', ''));
  const end = top.findIndex((line) => !line.startsWith('#') && line.split(/[\s,;|]/).some((word) => parseMac(word) !== undefined));
  const [best] = (end < 0 ? top : top.slice(0, end))
    .flatMap((line, index) => separators.map((separator) => ({ index, separator, columns: line.split(separator).map(columnOf) })))
    .filter(({ columns }) => columns.some((column) => column === 'mac' || column === 'uuid' || column === 'client_id'))
    .filter(({ index, columns }) => columns.length > 1 || top[index]?.startsWith('#') !== true)
    .sort((a, b) => countKnown(b.columns) - countKnown(a.columns) || b.index - a.index);
  return best;
}

function countKnown(columns: readonly unknown[]): number {
  return columns.filter((column) => column !== undefined).length;
}
