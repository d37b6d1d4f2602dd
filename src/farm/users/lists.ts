// Detects the format of a user list and parses it.
import { FarmError } from '../../base/errors.ts';
import { readClassList } from './class-list.ts';
import { readLdif } from './ldif.ts';
import { type NamedText, readPasswd } from './passwd-list.ts';
import type { UserList } from './person.ts';

export const userListFormats = ['csv', 'passwd', 'ldif'] as const;
export type UserListFormat = (typeof userListFormats)[number];

/** Throws `import.empty`, `import.invalid`, or `usage` if `shadow` accompanies a non-passwd list. */
export function readUserList(list: NamedText, format = formatOf(list.text), shadow?: NamedText): UserList {
  const { text, source } = list;
  if (shadow !== undefined && format !== 'passwd') {
    throw new FarmError(
      'usage',
      `--shadow belongs to a passwd file, and ${source} is read as ${format}`,
      'omit it, or use --format passwd',
    );
  }
  const read =
    format === 'passwd'
      ? readPasswd(list, shadow)
      : format === 'ldif'
        ? readLdif(text, source)
        : readClassList(text, source);
  if (read.people.length > 0) return read;
  throw new FarmError(
    'import.empty',
    `no person was found in ${source}`,
    `it was read as ${format}; name another format with --format: ${userListFormats.join(', ')}`,
  );
}

function formatOf(text: string): UserListFormat {
  if (/^dn::? /im.test(text)) return 'ldif';
  return /^[^:,;\n]+:[^:\n]*:\d+:\d+:/m.test(text) ? 'passwd' : 'csv';
}
