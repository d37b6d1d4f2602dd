// Reads machines from a table (RFC 4180): name, mac, ip, id, profile, tags, uuid, client_id, in any order.
import { columnsOf, csvColumns, findHeading, type Heading, normalizeHeading } from './columns.ts';
import { csvRows, type Row } from './csv-rows.ts';
import { emptyCellOf, isStateHeading, statusNotes } from './disabled.ts';
import { foreignKeys } from './foreign-keys.ts';
import { columnsByValues, startsWithMac } from './headerless.ts';
import { type Imported, invalid, MachineList } from './imported.ts';
import { addEnabledRow, addRow } from './row.ts';

export const separators = [',', ';', '\t', '|'] as const;

export function importCsv(text: string, source: string): Imported {
  const lines = linesOf(text);
  const declared = declaredSeparator(lines);
  const heading = findHeading(lines, declared === undefined ? separators : [declared]);
  if (heading === undefined) return importHeaderless(lines, source);
  return importTable(rowsFrom(lines, heading, source), source);
}

/** Reads the rows of a table, of which the first has the headings. */
export function importTable([first, ...rows]: readonly Row[], source: string): Imported {
  const names = first?.cells.map((name) => name.trim()) ?? [];
  const foreign = foreignKeys(names, ['id']);
  const columns = columnsOf(names.map((name) => (foreign.has(name) ? '' : name)));
  const list = new MachineList(columns.includes('unique_id') ? windowsKind(names) : undefined);
  const unread = names.filter((name, index) => columns[index] === undefined && name !== '' && !isStateHeading(name));
  list.ignored.push(...unread.map((name) => `column ${foreign.get(name) ?? name}`));
  // Concatenated files repeat the header row.
  const machines = rows.filter(
    (row) => hasValues(row) && row.cells.some((cell, at) => cell.trim() !== (names[at] ?? '')),
  );
  const stateColumns = names.flatMap((name, index) => {
    if (!isStateHeading(name)) return [];
    const cells = machines.map((row) => row.cells[index]?.trim() ?? '');
    return { name, cells, empty: emptyCellOf(name, cells) };
  });
  list.notes.push(...stateColumns.flatMap(({ name, cells }) => statusNotes(name, cells, source)));
  for (const [index, row] of machines.entries()) {
    const states = stateColumns.map(({ name, cells, empty }) => [name, cells[index] || empty] as const);
    addEnabledRow(list, row, columns, states, source);
  }
  return list;
}

function windowsKind(headings: readonly string[]): Imported['kind'] {
  const words = headings.map(normalizeHeading);
  const hasLeases =
    words.some((word) => word.startsWith('leaseexpir')) ||
    (words.includes('addressstate') && words.includes('hostname'));
  return hasLeases ? 'leases' : 'reservations';
}

/** Parses a leading `sep=;` line, which Excel reads but never writes. */
export function declaredSeparator(lines: readonly string[]): string | undefined {
  return /^"?sep=([^\w"])"?\s*$/i.exec(lines[0] ?? '')?.[1];
}

function importHeaderless(lines: readonly string[], source: string): Imported {
  const isFilled = (line: string): boolean => !/^(?:\s*#|[\s,;"]*$)/.test(line);
  const belowTitle = lines.findIndex((line) => isFilled(line) && !isTitle(line));
  const index = belowTitle < 0 ? lines.findIndex(isFilled) : belowTitle;
  const first = lines[index];
  if (first === undefined) throw invalid(source, 'it is empty, or has comments only');
  const place = `${source}:${index + 1}`;
  const cellsOf = (separator: string): readonly string[] => first.replaceAll('"', '').split(separator);
  const [separator] = separators
    .filter((each) => cellsOf(each).some(startsWithMac))
    .sort((a, b) => cellsOf(b).length - cellsOf(a).length);
  if (separator === undefined)
    throw invalid(place, `expected a heading with mac (of ${csvColumns.join(', ')}), not ${first.slice(0, 200)}`);
  // In a line with commas, `|` separates one machine's MAC addresses.
  const rows = rowsFrom(
    lines,
    { index, separator: separator === '|' && first.includes(',') ? ',' : separator },
    source,
  ).filter(hasValues);
  const columns = columnsByValues(rows, place);
  const list = new MachineList();
  const found = columns.flatMap((column, at) => (column === undefined ? [] : [`column ${at + 1} as ${column}`]));
  list.notes.push(`${place}: there is no heading: reading ${found.join(', ')}`);
  for (const row of rows) addRow(list, row, columns, source);
  return list;
}

/** Returns true for a single-cell line with nothing resembling a MAC address. */
function isTitle(line: string): boolean {
  const [cell = '', ...others] = line.match(/[^,;\t|"]+/g) ?? [];
  return others.length === 0 && !startsWithMac(cell) && !/(?:\w\w[:-]){3}|[0-9a-f]{10}/i.test(cell);
}

export function rowsFrom(lines: readonly string[], start: Heading, source: string): readonly Row[] {
  return csvRows(lines.slice(start.index).join('\n'), start, source);
}

/** Returns false for comments, Markdown's code fences, empty rows and header underlines. */
export function hasValues({ cells }: Row): boolean {
  return !/^\s*(?:#|```\w*$)/.test(cells[0] ?? '') && !cells.every((cell) => /^[\s:+=-]*$/.test(cell));
}

/** Returns true if the text contains a machine table's header row. */
export function hasHeading(text: string): boolean {
  return findHeading(linesOf(text), separators) !== undefined;
}

export function linesOf(text: string): readonly string[] {
  return text.replace(/^\ufeff/, '').split(/\r?\n/);
}
