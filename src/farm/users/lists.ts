// Recognises the format of a list of people, and has it read.
import { FarmError } from '../../base/errors.ts';
import { readClassList } from './class-list.ts';
import { readLdif } from './ldif.ts';
import { type NamedText, readPasswd } from './passwd-list.ts';
import type { People } from './person.ts';

export const peopleFormats = ['csv', 'passwd', 'ldif'] as const;
export type PeopleFormat = (typeof peopleFormats)[number];

/** Throws `import.empty`, `import.invalid`, and `usage` for a shadow file beside another list than a passwd file. */
export function readPeople(list: NamedText, format = formatOf(list.text), shadow?: NamedText): People {
  const { text, source } = list;
  if (shadow !== undefined && format !== 'passwd') {
    throw new FarmError('usage', `--shadow belongs to a passwd file, and ${source} is read as ${format}`, 'leave it out, or say --format passwd');
  }
  const read = format === 'passwd' ? readPasswd(list, shadow) : format === 'ldif' ? readLdif(text, source) : readClassList(text, source);
  if (read.people.length > 0) return read;
  throw new FarmError(
    'import.empty',
    `no person was found in ${source}`,
    `it was read as ${format}; name another format with --format: ${peopleFormats.join(', ')}`,
  );
}

function formatOf(text: string): PeopleFormat {
  if (/^dn::? /im.test(text)) return 'ldif';
  return /^[^:,;\n]+:[^:\n]*:\d+:\d+:/m.test(text) ? 'passwd' : 'csv';
}
