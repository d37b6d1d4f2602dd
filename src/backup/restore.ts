// Restores a farm from its backups: the whole, what one node has written, or one path.
import { chownSync, existsSync, lstatSync, mkdirSync, readdirSync, renameSync, rmSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import type { Clock } from '../base/clock.ts';
import { FarmError, WireError } from '../base/errors.ts';
import { fields, readJson, text } from '../base/fields.ts';
import { makeDirectory } from '../base/make-directory.ts';
import { makeOwnedDirectory } from '../base/owner.ts';
import { perlProgram } from '../base/perl.ts';
import { run } from '../base/processes.ts';
import { configFile, heldDirectory, privateDirectory, stateDirectory } from '../farm/config/directory.ts';
import type { Farm } from '../farm/config/farm.ts';
import { isHeld } from '../farm/roots/held-moment.ts';
import { installReplacement, removePrivate, replacementDirectory, wipePath } from '../farm/roots/private-directories.ts';
import { byServerOrHere } from '../farm/roots/server-lock.ts';
import removeDefaultAcl from '../helpers/remove-default-acl.pl' with { type: 'text' };
import type { OnProgress } from '../image/progress.ts';
import { xattrCalls } from '../tree/disk/xattr-calls.ts';
import { skipNumbers } from '../tree/private/skip-numbers.ts';
import { isOfFiles } from './back-up.ts';
import { occupied, openAbove, openStage } from './destination.ts';
import { digHoles } from './holes.ts';
import type { Backup } from './repository.ts';
import { type Repository, restic } from './restic.ts';
import { placeHeld, prepareState } from './restored-state.ts';

export interface RestoreTerms {
  readonly repository: Repository;
  readonly backup: Backup;
  readonly onProgress: OnProgress;
  readonly signal?: AbortSignal;
}

/** Directory in which files are until all are there. One that was left by an interrupted restore is removed. */
const unfinished = '.farm-restore';

/** Restores the whole farm into `to`, which must be empty or missing. Returns a sentence for each thing that is damaged in the backup, and left out. */
export async function restoreFarm(terms: RestoreTerms, to: string): Promise<readonly string[]> {
  makeDirectory(to);
  if (readdirSync(to).some((name) => name !== unfinished && name !== 'lost+found')) {
    throw new FarmError('restore.there', `${to} is not empty`, 'name an empty or new directory, or say what to restore of this farm: farm restore --help');
  }
  const stage = join(to, unfinished);
  rmSync(stage, { recursive: true, force: true });
  mkdirSync(stage, { mode: 0o700 });
  try {
    return await restoreFarmThrough(terms, stage, to);
  } finally {
    rmSync(stage, { recursive: true, force: true });
  }
}

async function restoreFarmThrough(terms: RestoreTerms, stage: string, to: string): Promise<readonly string[]> {
  const { backup } = terms;
  const faults: string[] = [];
  if (backup.files !== undefined) faults.push(...(await unpack(terms, backup.files, { stage, to }, 'restore images and shared files')));
  faults.push(...(await unpack(terms, backup.id, { stage, to }, 'restore what nodes have written')));
  terms.onProgress('make the state ready');
  faults.push(...(await prepareState(stage)));
  const { uid, gid } = statSync(stateDirectory(stage));
  chownSync(to, uid, gid); // the user that runs the server
  // farm.yaml comes last, because without it no command takes the directory for a farm.
  for (const name of readdirSync(stage).sort((one, other) => Number(one === configFile) - Number(other === configFile)))
    renameSync(join(stage, name), join(to, name));
  return faults;
}

/** Restores one path of the farm's directory as `to`, where nothing may be. At its own place, missing directories above it come from the backup too. */
export async function restorePath(terms: RestoreTerms, farm: Pick<Farm, 'directory' | 'profiles'>, path: string, to: string): Promise<readonly string[]> {
  const snapshot = isOfFiles(path) ? terms.backup.files : terms.backup.id;
  if (snapshot === undefined) throw absent(terms.backup, path);
  const { parent, missing } = openAbove(farm, to, to !== join(farm.directory, path));
  try {
    const stage = openStage(parent, `${unfinished}-`);
    try {
      const faults = await unpack(terms, snapshot, { stage: stage.path, to }, `restore ${path}`, [path]);
      if (!isThere(join(stage.path, path))) throw absent(terms.backup, path);
      const [first = '', ...below] = missing;
      const up = below.map(() => '..');
      if (isThere(join(parent.path, first))) throw occupied(join(to, ...up));
      renameSync(join(stage.path, path, ...up), join(parent.path, first));
      return faults;
    } finally {
      stage.close();
    }
  } finally {
    parent.close();
  }
}

function isThere(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false }) !== undefined;
}

/** Restores what a node has written, in place of what it has written since. That stays unless the backup has a whole tree to replace it. */
export async function restoreNode(terms: RestoreTerms, farm: string, node: string, clock: Clock): Promise<readonly string[]> {
  const to = privateDirectory(farm, node);
  // The stage is beside the tree, because state/private may be a file system of its own.
  const stage = join(dirname(to), `${unfinished}-${node}`);
  makeOwnedDirectory(dirname(to), 0o700);
  rmSync(stage, { recursive: true, force: true });
  mkdirSync(stage, { mode: 0o700 });
  try {
    const wanted = [privateDirectory('', node), join(heldDirectory(''), 'private', node)];
    const faults = await unpack(terms, terms.backup.id, { stage, to }, `restore what ${node} has written`, wanted);
    if (faults.length > 0 && isThere(to)) {
      const hint = `try an earlier backup with --at; to take what is left of this one, first run: farm private wipe ${node}`;
      throw new FarmError('restore.damaged', `the backup is damaged, so ${node} keeps its present files: ${faults.length} cannot be restored`, hint);
    }
    if (!existsSync(heldDirectory(stage))) throw absent(terms.backup, `what ${node} has written`);
    placeHeld(heldDirectory(stage), stateDirectory(stage));
    await skipNumbers(privateDirectory(stage, node));
    await run('sync', ['-f', stage]); // The new tree must be on disk before the old one is deleted.
    terms.signal?.throwIfAborted();
    await replaceTree(farm, node, stage, clock);
    return faults;
  } finally {
    rmSync(stage, { recursive: true, force: true });
  }
}

/** Puts the tree in `stage` in place of the node's. A running server has the old tree open, so it swaps them itself. */
async function replaceTree(farm: string, node: string, stage: string, clock: Clock): Promise<void> {
  if (isHeld(farm)) throw new FarmError('private.refused', `a backup reads what ${node} has written`, 'restore it when the backup has ended');
  const replacement = replacementDirectory(farm, node);
  // A restore that was killed may have left a replacement.
  installReplacement(farm, node);
  if (isThere(replacement)) renameSync(replacement, join(stage, 'superseded'));
  renameSync(privateDirectory(stage, node), replacement);
  const here = (): void => removePrivate(farm, node);
  await byServerOrHere(farm, { path: wipePath, body: node, here, meanwhile: 'a private tree is being restored' }, clock);
  // A server of 0.2.0 only wipes.
  if (isThere(replacement)) renameSync(replacement, privateDirectory(farm, node));
}

function absent({ time }: Backup, what: string): FarmError {
  return new FarmError('restore.absent', `the backup of ${timeText(time)} does not have ${what}`, 'see the others: farm backup list');
}

/** Writes a time as people read it and `--at` takes it. */
export function timeText(time: number): string {
  return new Date(time).toISOString().slice(0, 19).replace('T', ' ');
}

/** Matches the error of restic for a file for which the disk has no room. */
const noRoom = /: (no space left on device|disk quota exceeded)/i;

/**
 * Writes the files of a snapshot into `stage`, all or those below `paths`; they are meant for `to`. Returns a sentence for each file that is damaged.
 * Throws `restore.full`.
 */
async function unpack(
  { repository, onProgress, signal }: RestoreTerms,
  id: string,
  { stage, to }: { readonly stage: string; readonly to: string },
  step: string,
  paths: readonly string[] = [],
): Promise<readonly string[]> {
  onProgress(step);
  // Otherwise files without an ACL would come back with that of the directory above the stage.
  await run('perl', ['-e', perlProgram(removeDefaultAcl), '--', xattrCalls.remove, stage]);
  const included = paths.flatMap((path) => ['--include', `/${path.replace(/^\//, '').replace(/[\\*?[]/g, '\\$&')}`]);
  const full = new FarmError('restore.full', `there is no room left on the disk of ${to}; nothing has changed`, 'make room there, and run it again');
  const { text: help } = await restic(repository, ['restore', '--help'], { signal });
  const keepsHoles = help.includes('--sparse');
  const args = ['restore', id, '--json', '--target', stage, ...(keepsHoles ? ['--sparse'] : []), ...included];
  const { complaints } = await restic(repository, args, { signal }, { complaint: /There were \d+ errors/ }).catch((error: unknown) => {
    throw error instanceof FarmError && error.code === 'backup.full' ? full : error;
  });
  if (complaints.some((line) => noRoom.test(line))) throw full;
  if (!keepsHoles) await digHoles(stage, signal);
  const faults = new Map(complaints.flatMap((line) => faultIn(line)));
  return [...faults].map(([path, why]) => `${path.replace(stage, '')}: ${why}`);
}

/** Reads the path and the reason of a complaint about one file. Versions of restic differ in the form. */
function faultIn(line: string): readonly (readonly [path: string, why: string])[] {
  const [, path, why] = /^ignoring error for (.*?): (.*)$/.exec(line) ?? [];
  if (path !== undefined && why !== undefined) return /^UtimesNano|^Lchown|^lchown/.test(why) ? [] : [[path, why]];
  try {
    return readJson(line, (value) => {
      const from = fields(value, 'a complaint');
      return [[text(from, 'item', Number.POSITIVE_INFINITY), text(fields(from.get('error'), 'error'), 'message', Number.POSITIVE_INFINITY)]];
    });
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return [];
  }
}

/** Returns where a path goes: `to` itself, or a new entry of it if that is a directory. */
export function placeFor(path: string, to: string): string {
  return existsSync(to) && statSync(to).isDirectory() ? join(to, basename(path)) : to;
}
