// Finds a machine table's header row and recognizes common column names.
import { parseMac } from '../../base/addresses.ts';

export const csvColumns = ['name', 'id', 'mac', 'ip', 'profile', 'tags', 'uuid', 'client_id'] as const;
/** FOG's export has the groups of a host in `associations`. */
const knownColumns = [...csvColumns, 'associations'] as const;
export type Column = (typeof knownColumns)[number];

/** Matched against normalized headings. */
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

/** Lowercases and strips accents, spaces and punctuation. */
export function normalizeHeading(heading: string): string {
  return heading
    .toLowerCase()
    .normalize('NFD')
    .replace(/[([].*/, '')
    .replace(/[\s\p{M}_#*:.'-]/gu, '');
}

/** Maps a heading such as `MAC Address`, `IP (room 1, left)` or `#node` to a known column. */
function columnOf(heading: string): Column | undefined {
  const word = normalizeHeading(heading);
  return knownColumns.find((column) => headings[column].test(word));
}

/** Ranks ambiguous headings last: `Name` and `Address` may be a person's, and `Node` is often a number. */
function vagueness(heading: string): number {
  const word = normalizeHeading(heading);
  return word === 'node' ? 2 : Number(/^(?:address|name|nom|nombre|nome|host|computer|rechner)$/.test(word));
}

/** Maps headings to columns. Among synonyms, the first most specific one wins. */
export function columnsOf(cells: readonly string[]): readonly (Column | undefined)[] {
  const found = cells.map((cell) => ({ column: columnOf(cell), rank: vagueness(cell) }));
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
      separators.map((separator) => ({ index, separator, columns: line.split(separator).map(columnOf) })),
    )
    .filter(({ columns }) => columns.some((column) => column === 'mac' || column === 'uuid' || column === 'client_id'))
    .filter(({ index, columns }) => columns.length > 1 || top[index]?.startsWith('#') !== true)
    .sort((a, b) => countKnown(b.columns) - countKnown(a.columns) || b.index - a.index);
  return best;
}

function countKnown(columns: readonly unknown[]): number {
  return columns.filter((column) => column !== undefined).length;
}
