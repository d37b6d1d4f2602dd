// Decodes a user list, detects its format, and parses it.

import { FarmError } from '../../../base/errors.ts';
import { refuseLongLines, refuseMany } from '../../../base/files/read-input.ts';
import { maxUsers, refuseManyUsers } from '../../../config/users/accounts.ts';
import { listText } from '../../../nodes/import/list-text.ts';
import type { Decoding } from '../../../nodes/import/unknown-encoding.ts';
import type { Person } from '../../../users/person.ts';
import { censorLine } from './censor.ts';
import { type ClassListOptions, readClassList } from './class-list.ts';
import { readLdif } from './ldif.ts';
import { readPasswd } from './passwd-list.ts';
import { type UserList, type UserListFormat, userListFormats } from './people.ts';

export interface ListFile {
  /** The file's name in messages. */
  readonly source: string;
  readonly bytes: Buffer;
}

export interface ListOptions extends ClassListOptions, Omit<Decoding, 'censor'> {
  readonly format?: UserListFormat | undefined;
  readonly shadow?: ListFile | undefined;
}

/** The most lines of a list: two for each user of the largest farm, and for LDIF, 100 for each of 10,000. */
const maxLines = { csv: 2 * maxUsers, passwd: 2 * maxUsers, ldif: 1_000_000 } satisfies Record<UserListFormat, number>;
/** The most cells of a table: 200 columns for each of 10,000 pupils. Every possible separator counts. */
const maxCells = 2_000_000;
/** The longest line, which can hold a photo in LDIF. */
const maxLineLength = 1_000_000;

/** Throws `file.too-large`, `import.empty`, `import.encoding`, `import.invalid`, or `usage` for an option of another format. */
export function readUserList({ bytes, source }: ListFile, options: ListOptions): UserList {
  const undecoded = bytes.toString('latin1');
  refuseMany(undecoded, source, /\r\0?\n|[\r\n]/g, maxLines.ldif, 'lines');
  refuseLongLines(undecoded, source, maxLineLength);
  const text = listText(bytes, source, {
    ...options,
    censor: (line, top) =>
      censorLine(line, top, options.format ?? formatOf([...top, line].join('\n')), options.columns ?? new Map()),
  });
  const { format = formatOf(text), shadow, columns, className } = options;
  refuseMany(text, source, /\n/g, maxLines[format], 'lines');
  if (format === 'csv') refuseMany(text, source, /[,;\t|]/g, maxCells, 'cells');
  const requireFormat = (wanted: UserListFormat, option: string, value: unknown): void => {
    if (value === undefined || format === wanted) return;
    const message = `${option} belongs to a ${wanted} file, and ${source} is read as ${format}`;
    throw new FarmError('usage', message, `omit it, or use --format ${wanted}`);
  };
  requireFormat('passwd', '--shadow', shadow);
  requireFormat('csv', '--columns', columns);
  requireFormat('csv', '--class', className);
  const { people, notes } =
    format === 'passwd'
      ? readPasswd(
          { text, source },
          shadow && {
            source: shadow.source,
            text: listText(shadow.bytes, shadow.source, { ...options, censor: () => '' }),
          },
        )
      : format === 'ldif'
        ? readLdif(text, source)
        : readClassList(text, source, options);
  refuseManyUsers(people.length, source);
  if (people.length > 0) return { people, notes: [...letterNotes(people), ...notes] };
  throw new FarmError(
    'import.empty',
    `no person was found in ${source}`,
    `it was read as ${format}; name another format with --format: ${userListFormats.join(', ')}`,
  );
}

/** Names the people whose letters another program has read with the wrong encoding, or could not write. */
function letterNotes(people: readonly Person[]): readonly string[] {
  return people
    .filter(({ fullName = '' }) => /[\ufffd?]|[ÃÅ][\u00a1-\u00bf]/.test(fullName))
    .map(({ place, fullName }) => `${place}: ${fullName} has damaged letters: export the list again, as UTF-8`);
}

function formatOf(text: string): UserListFormat {
  if (/^dn::?[^\S\n]/im.test(text)) return 'ldif';
  return /^[^:,;\t\n]+:[^:\n]*:\d+:\d+:/m.test(text) ? 'passwd' : 'csv';
}
