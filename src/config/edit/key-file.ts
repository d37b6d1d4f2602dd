// The farm's secret in state/key, from which the keys of agents, file handles and nginx are derived.

import { randomBytes } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage, FarmError, systemCode } from '../../base/errors.ts';
import { readInput } from '../../base/files/read-input.ts';
import { replaceFile } from '../../base/files/replace-file.ts';
import { stateDirectory } from '../directory.ts';
import { runAsServerHint } from './control-client.ts';

/** The text of the file: 32 bytes in hex. */
const keyPattern = /^[0-9a-f]{64}$/;

export const lostKeyHint =
  'mount its disk, or restore it from a backup; to make a new one, see: farm docs server/failures';

function keyFile(directory: string): string {
  return join(stateDirectory(directory), 'key');
}

/** Creates the secret unless a complete one exists. */
export function makeKey(directory: string): void {
  const path = keyFile(directory);
  if (!existsSync(path) || !keyPattern.test(readFileSync(path, 'utf8').trim())) replaceKey(directory);
}

/** Writes a new secret, which changes every key that is derived from it. */
export function replaceKey(directory: string): void {
  replaceFile(keyFile(directory), `${randomBytes(32).toString('hex')}\n`, 0o600);
}

/** Reads the secret. Throws `FarmError` `key.missing`, `key.invalid`. */
export function readKey(directory: string): Buffer {
  const path = keyFile(directory);
  let text: string;
  try {
    text = readInput(path, 'settings').toString().trim();
  } catch (error) {
    const hint = systemCode(error) === 'EACCES' ? runAsServerHint : lostKeyHint;
    throw new FarmError('key.missing', `the farm's key ${path} cannot be read: ${errorMessage(error)}`, hint, error);
  }
  if (!keyPattern.test(text))
    throw new FarmError('key.invalid', `${path} holds no key`, 'it must be 64 hex digits; restore it from a backup');
  return Buffer.from(text, 'hex');
}
