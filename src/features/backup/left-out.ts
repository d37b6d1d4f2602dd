// Reads the list of users' files that a backup without an archive has left out. farm no longer writes such a list.
import { join } from 'node:path';
import { FarmError } from '../../base/errors.ts';
import { printable } from '../../base/printable.ts';
import { backupDirectory } from '../../config/directory.ts';
import type { Backup } from './repository.ts';
import { type Repository, restic } from './restic.ts';

/** Snapshot tag for a backup whose state has the list. */
const leftOutTag = 'farm-left-out';
/** The length at which the list cuts paths. */
const maxPathLength = 120;

/** Has a line `PATH: REASON` for each file. */
export function leftOutFile(directory: string): string {
  return join(backupDirectory(directory), 'left-out');
}

/** Returns a message for each file that the backup has left out of the farm-relative `path`. */
export async function leftOutOf(
  { repository, backup, signal }: { repository: Repository; backup: Backup; signal?: AbortSignal },
  path: string,
): Promise<readonly string[]> {
  if (!backup.tags.includes(leftOutTag)) return [];
  const starts = ['/', ':'].map((end) => `${printable(path)}${end}`.slice(0, maxPathLength));
  const messages: string[] = [];
  const onLine = (line: string): void => {
    if (starts.some((start) => line.startsWith(start))) messages.push(line);
  };
  try {
    await restic(repository, ['dump', '--no-lock', backup.id, leftOutFile('/')], { signal, onLine });
  } catch (error) {
    if (!(error instanceof FarmError) || signal?.aborted) throw error;
    messages.push(`some files, whose list cannot be read: ${error.message}`);
  }
  return messages;
}
