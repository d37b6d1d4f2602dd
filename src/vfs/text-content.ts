// Reads the lists that farm looks at in a node's root, such as /etc/passwd.
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { unlessMissing } from '../base/disk/async-fs.ts';
import { unlessGone } from '../base/errors.ts';
import { onDisk, type Steps } from '../base/steps.ts';
import type { Content } from './base.ts';

/** The largest text that is read, which is far above any list of accounts or of a package's files. */
const maxTextBytes = 16 * 1024 ** 2;

/** Reads a list as a byte string. What is missing, too large or no regular file counts as empty. */
export function* readingText(content: Content | undefined, size = 0): Steps<string> {
  if (content === undefined || size > maxTextBytes) return '';
  if (content.kind === 'bytes') return content.bytes.toString('latin1');
  // A power failure can lose the content file, and a running server can remove it.
  const text = yield* onDisk(
    () => unlessGone(() => readFileSync(content.path, 'latin1')),
    () => unlessMissing(readFile(content.path, 'latin1')),
  );
  return text ?? '';
}
