// Detects the encoding and format of a user list and parses it.

import { FarmError } from '../../../base/errors.ts';
import { listText } from '../../../nodes/import/list-text.ts';
import { type ClassListOptions, readClassList } from './class-list.ts';
import { decodeList, letterNotes } from './encoding.ts';
import { readLdif } from './ldif.ts';
import { readPasswd } from './passwd-list.ts';
import { type UserList, type UserListFormat, userListFormats } from './people.ts';

export interface ListFile {
  /** The file's name in messages. */
  readonly source: string;
  readonly bytes: Buffer;
}

export interface ListOptions extends ClassListOptions {
  readonly format?: UserListFormat | undefined;
  readonly encoding?: string | undefined;
  readonly shadow?: ListFile | undefined;
}

/** Throws `import.empty`, `import.encoding`, `import.invalid`, or `usage` for an option of another format. */
export function readUserList({ bytes, source }: ListFile, options: ListOptions): UserList {
  const { text, guessed } = decodeList(bytes, source, options.encoding);
  const { format = formatOf(text), shadow, columns, className } = options;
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
      ? readPasswd({ text, source }, shadow && { source: shadow.source, text: listText(shadow.bytes, shadow.source) })
      : format === 'ldif'
        ? readLdif(text, source)
        : readClassList(text, source, options);
  if (people.length > 0) return { people, notes: [...letterNotes(people, source, guessed), ...notes] };
  throw new FarmError(
    'import.empty',
    `no person was found in ${source}`,
    `it was read as ${format}; name another format with --format: ${userListFormats.join(', ')}`,
  );
}

function formatOf(text: string): UserListFormat {
  if (/^dn::?[^\S\n]/im.test(text)) return 'ldif';
  return /^[^:,;\t\n]+:[^:\n]*:\d+:\d+:/m.test(text) ? 'passwd' : 'csv';
}
