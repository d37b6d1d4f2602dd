// Reads and writes the files of state/accounts, which remember what farm.yaml no longer says. Whoever writes them holds
// the lock of farm.yaml.

import { dirname, join } from 'node:path';
import * as z from 'zod';
import { FarmError, unlessGone } from '../../../base/errors.ts';
import { chownToDirectoryOwner, makeOwnedDirectory } from '../../../base/files/owner.ts';
import { readState } from '../../../base/files/read-input.ts';
import { replaceFile } from '../../../base/files/replace-file.ts';
import { shellWord } from '../../../base/shell.ts';
import { stateDirectory } from '../../directory.ts';

export function historyPath(directory: string, ...names: readonly string[]): string {
  return join(stateDirectory(directory), 'accounts', ...names);
}

/** Returns undefined if there is no such file. Throws `users.history` and system errors. */
export function readRecord<Value>(path: string, schema: z.ZodType<Value>): Value | undefined {
  const text = unlessGone(() => readState(path));
  try {
    // biome-ignore lint/plugin/jsonParse: a schema validates it
    return text === undefined ? undefined : schema.parse(JSON.parse(text));
  } catch (error) {
    if (!(error instanceof SyntaxError || error instanceof z.ZodError)) throw error;
    throw new FarmError(
      'users.history',
      `${path} is damaged`,
      `move it away, and get it back with: farm restore ${shellWord(path)}; ` +
        'without it, farm forgets this part of the history of accounts',
      error,
    );
  }
}

export function writeRecord(path: string, value: object): void {
  makeOwnedDirectory(dirname(path), 0o700);
  replaceFile(path, `${JSON.stringify(value)}\n`, 0o600);
  chownToDirectoryOwner(path, dirname(path));
}
