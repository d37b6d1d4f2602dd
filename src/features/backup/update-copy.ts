// Brings a restored farm that nobody serves up to a newer backup. restic 0.17 and later write only what has changed.
import { existsSync, mkdirSync, realpathSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { hasCode } from '../../base/errors.ts';
import { refuseMounts, removeTree } from '../../base/files/remove-tree.ts';
import { syncDirectory } from '../../base/journal/journal.ts';
import { run } from '../../base/processes.ts';
import { allSharedDirectory, backupDirectory } from '../../config/directory.ts';
import { seenFile, sharedEntries } from './back-up.ts';
import { compareInventories, missingCodes, readInventory, writeInventory } from './file-inventory.ts';
import { type Repository, restic } from './restic.ts';
import { type RestoreSettings, restoreArchive, unpack } from './restore.ts';
import { prepareState } from './restored-state.ts';

/** Returns true if the installed restic can restore over an earlier restore. */
export async function restoresInPlace(repository: Repository): Promise<boolean> {
  return (await restic(repository, ['restore', '--help'])).text.includes('--overwrite');
}

/** The inventory of the shared paths as they are in `copy`. */
function inventoryOf(copy: string): string {
  return `${copy}.objects`;
}

export function removeCopy(copy: string): void {
  rmSync(inventoryOf(copy), { force: true });
  // biome-ignore lint/plugin/recursiveDeletion: it has exactly a name that farm gives in this place
  removeTree(copy);
}

/**
 * Creates or updates `copy`, which may be what an interrupted call has left. Returns a message per damaged item; if
 * there is none, the copy is on disk.
 */
export async function updateCopy(options: RestoreSettings, copy: string): Promise<readonly string[]> {
  const { backup, repository } = options;
  refuseMounts(copy); // restic's --delete would empty them
  const isInPlace = await restoresInPlace(repository);
  if (!isInPlace || backup.files === undefined || !existsSync(inventoryOf(copy))) removeCopy(copy);
  mkdirSync(copy, { recursive: true, mode: 0o700 });
  // After a power failure, a file can have its size and mtime but not its data.
  const unfinished = `${copy}.unfinished`;
  const overwrite = existsSync(unfinished) ? 'always' : 'if-changed';
  writeFileSync(unfinished, '');
  syncDirectory(dirname(copy));
  // Each snapshot deletes only among its own entries.
  const inPlace = (filter: string): readonly string[] =>
    // biome-ignore lint/plugin/recursiveDeletion: it has exactly a name that farm gives in this place
    isInPlace ? ['--overwrite', overwrite, '--delete', ...sharedEntries.flatMap((name) => [filter, `/${name}`])] : [];
  const place = { stage: copy, to: copy };
  const errors = [
    ...(await unpack(options, backup.id, { ...place, flags: inPlace('--exclude') }, 'restore the state')),
  ];
  if (backup.files !== undefined) {
    removeChangedFiles(realpathSync(copy));
    const unrestored = await unpack(options, backup.files, { ...place, flags: inPlace('--include') }, 'restore files');
    // A user has made such a path during the backup. The next one has it in its archive.
    for (const message of unrestored) if (!/^\/shared\/.*: file name too long$/s.test(message)) errors.push(message);
    errors.push(...(await restoreArchive(options, place)));
  }
  if (errors.length === 0) errors.push(...(await prepareState(copy)));
  if (errors.length > 0) return errors;
  await run('sync', ['-f', copy]);
  rmSync(unfinished);
  return [];
}

/** restic compares size and mtime, which two files that have swapped names can share. Inode and ctime tell them apart. */
function removeChangedFiles(copy: string): void {
  const top = Buffer.from(allSharedDirectory(copy)).toString('latin1');
  const had = inventoryOf(copy);
  const wanted = join(backupDirectory(copy), seenFile);
  const remove = (path: string): void => removeUnlessBehindLink(join(top, path));
  if (existsSync(had)) for (const _ of compareInventories(readInventory(had), readInventory(wanted), remove));
  writeInventory(`${had}.new`, readInventory(wanted));
  renameSync(`${had}.new`, had);
}

/** Users can put a symlink anywhere in a shared path. `path` has one character per byte. */
function removeUnlessBehindLink(path: string): void {
  const parent = Buffer.from(dirname(path), 'latin1');
  try {
    // biome-ignore lint/plugin/recursiveDeletion: it has exactly a name that farm gives in this place
    if (realpathSync.native(parent, 'buffer').equals(parent)) removeTree(Buffer.from(path, 'latin1'));
  } catch (error) {
    if (!hasCode(error, missingCodes)) throw error;
  }
}
