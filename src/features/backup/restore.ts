// Restores a whole farm, one node's private tree, or one path.

import { chownSync, existsSync, lstatSync, readdirSync, renameSync, rmSync, statSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import type { Clock } from '../../base/clock.ts';
import { removeDefaultAcl } from '../../base/disk/system-calls.ts';
import { errorMessage, FarmError, hasCode, WireError } from '../../base/errors.ts';
import { makeDirectory } from '../../base/files/make-directory.ts';
import { refuseUnmounted } from '../../base/files/mounts.ts';
import { makeOwnedDirectory } from '../../base/files/owner.ts';
import { isBelow, isWithin } from '../../base/files/paths.ts';
import { refuseMounts } from '../../base/files/remove-tree.ts';
import { readJson } from '../../base/json/read.ts';
import { anyText, object, objectParser } from '../../base/json/schemas.ts';
import { run } from '../../base/processes.ts';
import { builtIn } from '../../cli/conversions.ts';
import { configFile, heldDirectory, privateDirectory, stateDirectory } from '../../config/directory.ts';
import { outerSharedPaths } from '../../config/disks/links.ts';
import { requireDisks } from '../../config/disks/missing.ts';
import type { Farm } from '../../config/farm.ts';
import { formatFile } from '../../config/format.ts';
import type { OnProgress } from '../../image/progress.ts';
import { convertTree } from '../../migrations/trees/convert-tree.ts';
import { treeBases } from '../../migrations/trees/tree-bases.ts';
import { isHeld } from '../../roots/backup-hold.ts';
import { installReplacement, removePrivate, replacementDirectory, wipePath } from '../../roots/private-directories.ts';
import { runOnServerOrLocally } from '../../roots/server-lock.ts';
import { skipIdsAfterRestore } from '../../vfs/private/skip-numbers.ts';
import { archiveName } from './archive/format.ts';
import { noSpaceCodes, unpackArchive } from './archive/unpack.ts';
import { isInFilesSnapshot } from './back-up.ts';
import { openExistingAncestor, openStage, pathExistsError } from './destination.ts';
import { placeInArchive, requireSameOwners } from './former-owners.ts';
import { digHoles } from './holes.ts';
import { copiesDirectory, installCopiedTargets } from './linked-parts.ts';
import { lockOf, withLockedStage } from './locked-stage.ts';
import { type Backup, linkedTag } from './repository.ts';
import { type Repository, restic } from './restic.ts';
import { installHeldFiles, prepareState } from './restored-state.ts';

export interface RestoreSettings {
  readonly repository: Repository;
  readonly backup: Backup;
  readonly onProgress: OnProgress;
  readonly signal?: AbortSignal;
}

/** Staging directory. Leftovers of an interrupted restore are removed. */
const stagingName = '.farm-restore';

/** Restores the whole farm into `to`, which must be empty or missing. Returns a message per damaged item skipped. */
export async function restoreFarm(options: RestoreSettings, to: string): Promise<readonly string[]> {
  refuseUnmounted(to);
  makeDirectory(to);
  if (readdirSync(to).some((name) => ![stagingName, lockOf(stagingName), 'lost+found'].includes(name))) {
    throw new FarmError(
      'restore.there',
      `${to} is not empty`,
      'name an empty or new directory, or specify what to restore from this farm: farm restore --help',
    );
  }
  const stage = join(to, stagingName);
  return await withLockedStage(stage, () => restoreFarmThrough(options, stage, to));
}

async function restoreFarmThrough(options: RestoreSettings, stage: string, to: string): Promise<readonly string[]> {
  const { backup } = options;
  const errors: string[] = [];
  if (backup.files !== undefined)
    errors.push(...(await unpack(options, backup.files, { stage, to }, 'restore images and shared files')));
  errors.push(...(await unpack(options, backup.id, { stage, to }, 'restore what nodes have written')));
  errors.push(...(await restoreArchive(options, { stage, to })));
  options.onProgress('make the state ready');
  // A damaged number must not cost the whole farm, and the steps of a migration can be repeated.
  if (errors.some((message) => message.startsWith(`${formatFile('/')}: `))) rmSync(formatFile(stage), { force: true });
  errors.push(...(await prepareState(stage)));
  const { uid, gid } = statSync(stateDirectory(stage));
  chownSync(to, uid, gid); // the user that runs the server
  // Move farm.yaml last: until it exists, no command treats the directory as a farm.
  for (const name of readdirSync(stage).sort((one, other) => Number(one === configFile) - Number(other === configFile)))
    renameSync(join(stage, name), join(to, name));
  return errors;
}

/** Restores one path as `to`, which must not exist. An in-place restore also restores missing parents. */
export async function restorePath(
  options: RestoreSettings,
  farm: Pick<Farm, 'directory' | 'profiles'>,
  path: string,
  to: string,
): Promise<readonly string[]> {
  const snapshot = isInFilesSnapshot(path) ? options.backup.files : options.backup.id;
  if (snapshot === undefined) throw absent(options.backup, path);
  refuseUnmounted(to, farm.directory);
  const { parent, missing } = openExistingAncestor(farm, to, to !== join(farm.directory, path));
  try {
    if (isBelow(to, farm.directory)) requireDisks(farm.directory, [relative(farm.directory, to)]);
    const stage = openStage(parent, `${stagingName}-`);
    try {
      const place = { stage: stage.path, to };
      const errors = [...(await unpack(options, snapshot, place, `restore ${path}`, [path]))];
      // No link inside a shared path is followed.
      if (options.backup.tags.includes(linkedTag) && !outerSharedPaths(farm).some((shared) => isBelow(path, shared))) {
        errors.push(...(await unpack(options, options.backup.id, place, `restore ${path}`, [copiesDirectory('')])));
        installCopiedTargets(stage.path);
      }
      if (isWithin(path, 'shared')) errors.push(...(await restoreArchive(options, place, path)));
      if (!entryExists(join(stage.path, path)))
        throw absent(options.backup, path, placeInArchive(farm.directory, path));
      if (to === join(farm.directory, path)) requireSameOwners(farm.directory, stage.path, path);
      const [first = '', ...below] = missing;
      const up = below.map(() => '..');
      if (entryExists(join(parent.path, first))) throw pathExistsError(join(to, ...up));
      renameSync(join(stage.path, path, ...up), join(parent.path, first));
      return errors;
    } finally {
      stage.close();
    }
  } finally {
    parent.close();
  }
}

function entryExists(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false }) !== undefined;
}

/** Restores a node's private tree. An existing tree is replaced only if the backup is intact. */
export async function restoreNode(
  options: RestoreSettings,
  farm: string,
  node: string,
  clock: Clock,
): Promise<readonly string[]> {
  requireDisks(farm, [privateDirectory('', node)]);
  const to = privateDirectory(farm, node);
  // Stage next to the tree, because state/private may be a separate file system.
  const stage = join(dirname(to), `${stagingName}-${node}`);
  makeOwnedDirectory(dirname(to), 0o700);
  refuseMounts(to);
  return await withLockedStage(stage, async () => {
    const wanted = [privateDirectory('', node), join(heldDirectory(''), 'private', node)];
    const errors = await unpack(options, options.backup.id, { stage, to }, `restore what ${node} has written`, wanted);
    if (errors.length > 0 && entryExists(to)) {
      const hint = `try an earlier backup with --at; to restore what is left of this one, first run: farm private wipe ${node}`;
      throw new FarmError(
        'restore.damaged',
        `the backup is damaged, so ${node} keeps its present files: ${errors.length} cannot be restored`,
        hint,
      );
    }
    if (!existsSync(heldDirectory(stage))) throw absent(options.backup, `what ${node} has written`);
    installHeldFiles(heldDirectory(stage), stateDirectory(stage));
    await skipIdsAfterRestore(privateDirectory(stage, node));
    convertTree(privateDirectory(stage, node), node, treeBases(farm, builtIn()));
    await run('sync', ['-f', stage]); // The new tree must be on disk before the old one is deleted.
    options.signal?.throwIfAborted();
    await replaceTree(farm, node, stage, clock);
    return errors;
  });
}

/**
 * Replaces the node's tree with the one in `stage`. A running server has the old tree open, so it performs the swap.
 */
async function replaceTree(farm: string, node: string, stage: string, clock: Clock): Promise<void> {
  if (isHeld(farm))
    throw new FarmError(
      'private.refused',
      `a backup is reading the private files of ${node}`,
      'restore them when the backup has ended',
    );
  const replacement = replacementDirectory(farm, node);
  // A restore that was killed may have left a replacement.
  installReplacement(farm, node);
  if (entryExists(replacement)) renameSync(replacement, join(stage, 'superseded'));
  renameSync(privateDirectory(stage, node), replacement);
  // biome-ignore lint/plugin/recursiveDeletion: it is a private tree that a command has named, and is renamed first
  const here = (): void => removePrivate(farm, node);
  await runOnServerOrLocally(
    farm,
    { path: wipePath, body: node, runLocally: here, busyMessage: 'a private tree is being restored' },
    clock,
  );
}

function absent({ time }: Backup, what: string, archived?: string): FarmError {
  return new FarmError(
    'restore.absent',
    `the backup of ${timeText(time)} does not have ${what}`,
    archived === undefined
      ? 'list the other backups with: farm backup list'
      : `its user has left, and the home is in the archive: name ${archived} instead`,
  );
}

/** Formats a time for display and for `--at`. */
export function timeText(time: number): string {
  return new Date(time).toISOString().slice(0, 19).replace('T', ' ');
}

const noSpacePattern = /: (no space left on device|disk quota exceeded)("\}|$)/i;

/**
 * Extracts a snapshot, or only `paths`, into `stage`; `to` is the final destination, and `flags` are for restic.
 * Returns a message per damaged file. Throws `restore.full`.
 */
export async function unpack(
  { repository, onProgress, signal }: RestoreSettings,
  id: string,
  { stage, to, flags = [] }: { readonly stage: string; readonly to: string; readonly flags?: readonly string[] },
  step: string,
  paths: readonly string[] = [],
): Promise<readonly string[]> {
  onProgress(step);
  // Otherwise files without an ACL would inherit the default ACL of the staging directory's parent.
  await removeDefaultAcl(stage);
  const included = paths.flatMap((path) => ['--include', `/${path.replace(/^\//, '').replace(/[\\*?[]/g, '\\$&')}`]);
  const full = fullError(to);
  const { text: help } = await restic(repository, ['restore', '--help'], { signal });
  const keepsHoles = help.includes('--sparse');
  const args = ['restore', id, '--json', '--target', stage, ...(keepsHoles ? ['--sparse'] : []), ...included, ...flags];
  const { stderrLines } = await restic(repository, args, { signal }, { stderr: /There were \d+ errors/ }).catch(
    (error: unknown) => {
      throw error instanceof FarmError && error.code === 'backup.full' ? full : error;
    },
  );
  if (stderrLines.some((line) => noSpacePattern.test(line))) throw full;
  if (!keepsHoles) await digHoles(stage, signal);
  const errors = new Map(stderrLines.flatMap((line) => parseFileError(line)));
  return [...errors].map(([path, why]) => `${path.replace(stage, '')}: ${why}`);
}

/**
 * Adds the files of the backup's archive to `stage`, or only those at the farm-relative `path`. It comes after every
 * `unpack`, which may read the holes of all files in `stage`. Returns and throws as that does.
 */
export async function restoreArchive(
  { repository, backup, onProgress, signal }: RestoreSettings,
  { stage, to }: { readonly stage: string; readonly to: string },
  path = '',
): Promise<readonly string[]> {
  if (backup.archive === undefined) return [];
  onProgress('restore sparse files and long paths');
  let errors: readonly string[] = [];
  const readOutput = async (output: AsyncIterable<Buffer>): Promise<void> => {
    errors = await unpackArchive(output, stage, path);
  };
  try {
    await restic(repository, ['dump', '--no-lock', backup.archive, `/${archiveName}`], { signal, readOutput });
    return errors;
  } catch (error) {
    if (hasCode(error, noSpaceCodes)) throw fullError(to);
    if (!(error instanceof WireError) && !hasCode(error, ['backup.damaged', 'backup.failed'])) throw error;
    return [`huge sparse files and very long paths: ${errorMessage(error)}`];
  }
}

function fullError(to: string): FarmError {
  return new FarmError(
    'restore.full',
    `there is no space left on the disk of ${to}; nothing has changed`,
    'free some space and run it again',
  );
}

const readFileError = objectParser(() => ({ item: anyText, error: object({ message: anyText }) }));

/** Parses a per-file error, whose format depends on the restic version. */
function parseFileError(line: string): readonly (readonly [path: string, why: string])[] {
  const [, path, why] = /^ignoring error for (.*?): (.*)$/.exec(line) ?? [];
  if (path !== undefined && why !== undefined) return /^UtimesNano|^Lchown|^lchown/.test(why) ? [] : [[path, why]];
  try {
    const { item, error } = readJson(line, readFileError);
    return [[item, error.message]];
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return [];
  }
}

/** Returns the destination: `to`, or a path inside it if it is a directory. */
export function restoreDestination(path: string, to: string): string {
  return existsSync(to) && statSync(to).isDirectory() ? join(to, basename(path)) : to;
}
