// Reads users from CSV (RFC 4180) exported by spreadsheets and school software, in any column order.
import { FarmError } from '../../base/errors.ts';
import { type Heading, normalizeHeading } from '../import/columns.ts';
import { declaredSeparator, hasValues, linesOf, rowsFrom, separators } from '../import/csv.ts';
import type { Row } from '../import/csv-rows.ts';
import { fullNameOf, splitName } from './login-names.ts';
import { filled, listedSecret, type Person, type UserList } from './person.ts';
import { isStatusHeading, rowStatus } from './status-columns.ts';

const columns = ['login', 'given', 'family', 'name', 'uid', 'password', 'groups'] as const;
type Column = (typeof columns)[number];

/** Matched against normalized headings. */
const headings: Readonly<Record<Column, RegExp>> = {
  login: /^(?:login(?:name)?|user(?:name)?|account|benutzer(?:name)?|anmeldename|identifiant|usuario)$/,
  given: /^(?:first(?:name)?|givenname|forename|vornamen?|rufname|prenom|nombre)$/,
  family: /^(?:last(?:name)?|surname|familyname|nachname|familienname|nomdefamille|apellidos?)$/,
  name: /^(?:(?:full|display|student|pupil)?name|student|pupil|schuler(?:in)?|nom|eleve)$/,
  uid: /^uid(?:number)?$/,
  password: /^(?:password|passwort|kennwort|motdepasse|contrasena)$/,
  groups: /^groups$/,
};

/** A title, blank lines and a date may precede the header. */
const maxHeadingLines = 10;

/** Throws `import.invalid` for a table that cannot be read at all. */
export function readClassList(text: string, source: string): UserList {
  const lines = linesOf(text);
  const heading = findHeading(lines);
  if (heading === undefined) return readNames(lines, source);
  const [first, ...rows] = rowsFrom(lines, heading, source);
  const names = first?.cells.map((cell) => cell.trim()) ?? [];
  const found = names.map(columnOf).map((column, index, all) => (all.indexOf(column) === index ? column : undefined));
  const ignored = names.filter((name, index) => found[index] === undefined && name !== '' && !isStatusHeading(name));
  const notes = ignored.map((name) => `not imported: column ${name}`);
  const people = rows
    .filter(hasValues)
    // Concatenated files repeat the header row.
    .filter(({ cells }) => !cells.every((cell, index) => cell.trim() === (names[index] ?? '')))
    .map((row) => personOf(row, found, source, notes, names));
  return { people, notes };
}

function columnOf(heading: string): Column | undefined {
  const word = normalizeHeading(heading);
  return columns.find((column) => headings[column].test(word));
}

/**
 * Picks the line and separator yielding the most known columns. Tab is tried first, so that a lone `Müller, Anna` stays
 * one cell.
 */
function findHeading(lines: readonly string[]): Heading | undefined {
  const declared = declaredSeparator(lines);
  const [best] = lines
    .slice(0, maxHeadingLines)
    .flatMap((line, index) =>
      (declared === undefined ? ['\t', ...separators] : [declared]).map((separator) => {
        const cells = line.replaceAll('"', '').split(separator).map(columnOf);
        return { index, separator, width: cells.length, known: cells.filter((column) => column !== undefined) };
      }),
    )
    .filter(({ known }) => known.some((column) => ['login', 'given', 'family', 'name'].includes(column)))
    .sort((a, b) => b.known.length - a.known.length || b.width - a.width || a.index - b.index);
  return best;
}

/** Reads a headerless list of one name per line; more columns would make the family name ambiguous. */
function readNames(lines: readonly string[], source: string): UserList {
  if (lines.some((line) => !line.startsWith('#') && /[,;\t|]/.test(line.replace(/^\s*"[^"]*"\s*$/, ''))))
    throw noHeading(source);
  const rows = rowsFrom(lines, { index: 0, separator: '\t' }, source).filter(hasValues);
  const notes = [`${source} has no heading: each line is read as a person's name`];
  return { people: rows.map((row) => personOf(row, ['name'], source, notes)), notes };
}

function noHeading(source: string): FarmError {
  const hint = 'add one as the first line, such as: first name,last name (or name, or login); nothing was imported';
  return new FarmError('import.invalid', `${source}:1: no heading says which column has the names`, hint);
}

function personOf(
  { line, cells }: Row,
  found: readonly (Column | undefined)[],
  source: string,
  notes: string[],
  names: readonly string[] = [],
): Person {
  const cell = (column: Column): string | undefined => filled(cells[found.indexOf(column)]);
  // If there is a given-name column, `Name` means the family name.
  const family = found.includes('family') ? cell('family') : cell('name');
  const isSplit = found.includes('given') || !found.includes('name');
  const parts = isSplit ? { given: cell('given') ?? '', family: family ?? '' } : splitName(cell('name') ?? '');
  const who = `${source}:${line}: ${cell('login') ?? fullNameOf(parts)}`;
  const status = rowStatus(names, cells, who, notes);
  const isWide = cells.slice(found.length).some((each) => each.trim() !== '');
  return {
    place: `${source}:${line}`,
    login: cell('login')?.toLowerCase(),
    fullName: filled(fullNameOf(parts)),
    parts,
    uid: cell('uid'),
    groups: cell('groups')?.match(/[^\s,;|]+/g) ?? [],
    status,
    secret: status.locked ? { kind: 'none' } : listedSecret(cell('password'), who, notes),
    faults: isWide
      ? [{ says: 'the line has more cells than the heading', remedy: 'put a cell with a comma or semicolon in quotes' }]
      : [],
  };
}
