// The number of the stored format of a farm directory, in state/format. migrations/ raises it.

import { join } from 'node:path';
import { FarmError, unlessError } from '../base/errors.ts';
import { chownToDirectoryOwner } from '../base/files/owner.ts';
import { readState } from '../base/files/read-input.ts';
import { replaceFile } from '../base/files/replace-file.ts';
import { stateDirectory } from './directory.ts';

/** The format that this version writes. */
export const currentFormat = 4;

export function formatFile(directory: string): string {
  return join(stateDirectory(directory), 'format');
}

/** Returns 0 for a farm without a number. Throws `format.unknown` for one that this version cannot open. */
export function storedFormat(directory: string): number {
  const path = formatFile(directory);
  const text = unlessError(['ENOENT', 'ENOTDIR'], () => readState(path).trim()) ?? '0';
  if (!/^\d+$/.test(text))
    throw new FarmError('format.unknown', `${path} has no number`, 'restore that file from a backup');
  if (Number(text) <= currentFormat) return Number(text);
  throw new FarmError(
    'format.unknown',
    `a newer version of farm has stored ${directory} in format ${text}, and this one knows only ${currentFormat}`,
    'install that version again, or restore a backup from before the upgrade',
  );
}

export function recordFormat(directory: string, format: number): void {
  replaceFile(formatFile(directory), `${format}\n`);
  chownToDirectoryOwner(formatFile(directory), stateDirectory(directory));
}
