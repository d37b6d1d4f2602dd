// Lists a directory that may not exist.
import { readdirSync } from 'node:fs';
import { unlessError } from '../errors.ts';

/** Returns the names in a directory, or none if it does not exist. */
export function listDirectory(directory: string): readonly string[] {
  return unlessError(['ENOENT'], () => readdirSync(directory)) ?? [];
}
