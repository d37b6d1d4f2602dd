// Lists a directory that may not exist.
import { readdirSync } from 'node:fs';
import { systemCode } from '../errors.ts';

/** Returns the names in a directory, or none if it does not exist. */
export function listDirectory(directory: string): readonly string[] {
  try {
    return readdirSync(directory);
  } catch (error) {
    if (systemCode(error) !== 'ENOENT') throw error;
    return [];
  }
}
