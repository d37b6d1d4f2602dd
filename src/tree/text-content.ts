// Reads the lists that farm looks at in a node's root, such as /etc/passwd.
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { onDisk, type Steps } from '../base/steps.ts';
import type { Content } from './base.ts';

/** Far above any list of accounts or of a package's files. */
const maxTextBytes = 16 * 1024 ** 2;

/** Reads a list as a byte string. What is missing, too large or no regular file counts as empty. */
export function* readingText(content: Content | undefined, size = 0): Steps<string> {
  if (content === undefined || size > maxTextBytes) return '';
  if (content.kind === 'bytes') return content.bytes.toString('latin1');
  return yield* onDisk(
    () => readFileSync(content.path, 'latin1'),
    () => readFile(content.path, 'latin1'),
  );
}
