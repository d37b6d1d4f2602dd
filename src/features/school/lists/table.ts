// Finds the table in a class list: its separator, its heading if it has one, and its rows.
import { FarmError } from '../../../base/errors.ts';
import type { Heading } from '../../../nodes/import/columns.ts';
import { declaredSeparator, hasValues, linesOf, rowsFrom, separators } from '../../../nodes/import/csv.ts';
import type { Row } from '../../../nodes/import/csv-rows.ts';
import { type ChosenColumns, type Column, findColumns, nameColumns } from './columns.ts';

export interface Table {
  /** Empty for a list without a heading. */
  readonly headings: readonly string[];
  readonly columns: ReadonlyMap<Column, number>;
  readonly rows: readonly Row[];
  readonly separator: string;
  /** Says how a list without a heading is read. */
  readonly note?: string;
}

/** A title, blank lines and a date may precede the header. */
const maxHeadingLines = 10;

/** Throws `import.invalid` for a table that cannot be read at all. */
export function readTable(text: string, source: string, chosen: ChosenColumns): Table {
  const lines = linesOf(text);
  const heading = findHeading(lines, new Map([...chosen].filter(([, choice]) => !/^\d+$/.test(choice))));
  const table =
    heading === undefined ? readHeaderless(lines, source, chosen) : readBelow(heading, lines, source, chosen);
  for (const [column, choice] of chosen) {
    if (choice === '' || table.columns.has(column)) continue;
    const hint = 'correct --columns; nothing was imported';
    throw new FarmError('import.invalid', `${source} has no column ${JSON.stringify(choice)}`, hint);
  }
  return table;
}

/** Returns the first lines, split in every possible way. Tab is first, so that a lone `Müller, Anna` stays one cell. */
function topLines(lines: readonly string[]): readonly (Heading & { readonly cells: readonly string[] })[] {
  const declared = declaredSeparator(lines);
  return lines.slice(0, maxHeadingLines).flatMap((line, index) =>
    (declared === undefined ? ['\t', ...separators] : [declared]).map((separator) => {
      return { index, separator, cells: line.replaceAll('"', '').split(separator) };
    }),
  );
}

/** Picks the line and separator yielding the most known columns. */
function findHeading(lines: readonly string[], chosen: ChosenColumns): Heading | undefined {
  const [best] = topLines(lines)
    // A pupil's name may be a heading in some language, but a heading has no date of birth.
    .filter(({ cells }) => !isSophomorix(cells))
    .map((line) => ({ ...line, known: findColumns(line.cells, chosen) }))
    .filter(({ known }) => nameColumns.some((column) => known.has(column)))
    // Nor is the first name in `Kaya, Ad` a heading, if other names precede it.
    .filter(({ known, index }) => known.size > 1 || index === 0 || known.get('given') !== 1)
    .sort((a, b) => b.known.size - a.known.size || b.cells.length - a.cells.length || a.index - b.index);
  // `"Last, First"` is one heading.
  return best !== undefined && /^"[^"]*"$/.test(lines[best.index] ?? '') ? { ...best, separator: '\t' } : best;
}

function readBelow(heading: Heading, lines: readonly string[], source: string, chosen: ChosenColumns): Table {
  const [first, ...rest] = rowsFrom(lines, heading, source);
  const headings = first?.cells.map((cell) => cell.trim()) ?? [];
  const rows = rest
    .filter(isFilled)
    // Concatenated files repeat the header row.
    .filter(({ cells }) => !cells.every((cell, index) => cell.trim() === (headings[index] ?? '')));
  return { headings, columns: findColumns(headings, chosen), rows, separator: heading.separator };
}

/** A row that begins with a spreadsheet's error, such as #N/A, or with an id such as #1041 is no comment. */
function isFilled(row: Row): boolean {
  return hasValues(row) || (row.cells.length > 1 && /^#(?:N\/A|NV|[A-Z/0]+[!?]|\d+)$/.test(row.cells[0] ?? ''));
}

/** The columns of students.csv and teachers.csv in sophomorix, the user management of linuxmuster.net. */
const sophomorixPupils: readonly Column[] = ['class', 'family', 'given', 'born', 'id'];
const sophomorixTeachers: readonly Column[] = ['role', 'family', 'given', 'born', 'login'];

function isSophomorix([, family = '', given = '', born = '']: readonly string[]): boolean {
  return [family, given].every((name) => /^\D+$/.test(name)) && /^\s*\d\d?\.\d\d?\.\d{2,4}\s*$/.test(born);
}

function readHeaderless(lines: readonly string[], source: string, chosen: ChosenColumns): Table {
  const table = (columns: Table['columns'], start: Heading, form: string): Table => ({
    headings: [],
    columns,
    rows: rowsFrom(lines, start, source).filter(isFilled),
    separator: start.separator,
    note: `${source} has no heading: each line is read as ${form}`,
  });
  const top = topLines(lines);
  if (nameColumns.some((column) => /^\d+$/.test(chosen.get(column) ?? ''))) {
    const [{ cells, separator } = { cells: [], separator: '\t' }] = top.toSorted(
      (a, b) => b.cells.length - a.cells.length,
    );
    const index = declaredSeparator(lines) === undefined ? 0 : 1;
    const untitled = cells.map(() => '');
    return table(findColumns(untitled, chosen), { index, separator }, 'a person');
  }
  // Lines of a title have fewer cells. Any other line before the first pupil is a heading that is not understood.
  const start = top.find(({ cells }) => cells.filter((cell) => cell.trim() !== '').length > 3);
  const order = start !== undefined && isSophomorix(start.cells) ? sophomorixOrder(start.cells[0] ?? '') : undefined;
  if (start !== undefined && order !== undefined) {
    const columns = [...order.entries()].flatMap(([index, column]) =>
      chosen.has(column) ? [] : [[column, index] as const],
    );
    const form = `${order[0]}, family name, given names, date of birth and ${order[4]}`;
    return table(new Map(columns), start, form);
  }
  // With more columns, or a comma without a space, the family name would be a guess.
  const isName = /^(?:\s*"[^"]*"\s*|[^,;\t|]*|[^,;\t|\d]+,\s[^,;\t|\d]+(?:, [JS]r\.?\s*)?)$/;
  const names = lines.filter((line) => !/^(?:\s*#|[\s,;"]*$)/.test(line));
  if (names.every((line) => isName.test(line))) {
    const form = names.some((line) => line.includes(',')) ? '"family name, given name"' : "a person's name";
    return table(new Map([['full', 0]]), { index: 0, separator: '\t' }, form);
  }
  throw new FarmError(
    'import.invalid',
    `${source}:1: no heading says which column has the names`,
    'add one as the first line, such as: first name,last name,class; or name the columns by their headings or ' +
      'numbers, such as --columns given=Fornavn,family=Efternavn or --columns family=1,given=2; nothing was imported',
  );
}

/** Returns undefined if the first cell may be a number or a name rather than a class. */
function sophomorixOrder(firstCell: string): readonly Column[] | undefined {
  if (/^\s*(?:teachers?|lehrer)\s*$/i.test(firstCell)) return sophomorixTeachers;
  return /\d/.test(firstCell) && /\p{L}/u.test(firstCell) ? sophomorixPupils : undefined;
}
