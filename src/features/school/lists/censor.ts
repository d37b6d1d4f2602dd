// Decides what a message may show of a line of a user list: only the fields that are known to be no password.
import { FarmError } from '../../../base/errors.ts';
import { oneLetterOf } from '../../../nodes/import/unknown-encoding.ts';
import type { ChosenColumns } from './columns.ts';
import type { UserListFormat } from './people.ts';
import { readTable } from './table.ts';

const hidden = '...';
/** The fields of passwd(5) with the login and the name. */
const passwdNames = [0, 4];
const ldifNames = /^(?:#|(?:dn|cn|sn|ou|givenName|displayName|gecos):)/i;

/** `top` has the first lines of the list, without `line`. */
export function censorLine(
  line: string,
  top: readonly string[],
  format: UserListFormat,
  chosen: ChosenColumns,
): string {
  if (format === 'csv') return censorRow(line, top, chosen);
  if (format === 'ldif') return ldifNames.test(line) ? line : '';
  return line
    .split(':')
    .map((field, index) => (passwdNames.includes(index) ? field : hidden))
    .join(':');
}

function censorRow(line: string, top: readonly string[], chosen: ChosenColumns): string {
  try {
    const { headings, columns, rows, separator } = readTable([...top, line].join('\n'), '', chosen);
    const row = rows.find((each) => each.line === top.length + 1);
    if (row === undefined) return rows.length === 0 && headings.length > 0 ? line : '';
    // The cells of a row with more or fewer may have slipped.
    if (headings.length > 0 && row.cells.length !== headings.length) return '';
    const shown = new Set(columns.values().filter((index) => index !== columns.get('password')));
    return row.cells.map((cell, index) => (shown.has(index) || cell === '' ? cell : hidden)).join(separator);
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    // The line is a title, or its heading is not understood in this encoding.
    return chosen.has('password') ? '' : oneLetterOf(line, top);
  }
}
