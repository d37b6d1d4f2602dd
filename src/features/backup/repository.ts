// Locates and initializes a farm's restic repository, and lists its backups.

import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { FarmError } from '../../base/errors.ts';
import { refuseUnmounted, truePath } from '../../base/files/mounts.ts';
import { isWithin } from '../../base/files/paths.ts';
import { readJson } from '../../base/json/read.ts';
import { anyList, listParser, object, text, withDefault } from '../../base/json/schemas.ts';
import { backupDirectory } from '../../config/directory.ts';
import type { Farm } from '../../config/farm.ts';
import { isMissing, type Repository, restic } from './restic.ts';

/** Prefixes of restic's remote backends. */
const remote = /^(sftp|rest|s3|b2|azure|gs|swift|rclone):/;
/** scp syntax: `HOST:DIR` or `USER@HOST:DIR`. A colon before the first slash means remote. */
const scpLocation = /^([^/:]+@)?\w[\w.-]*:(?!:|\/\/)/;
/** Remote locations that restic does not support: URLs, rsync daemon modules and Windows shares. */
const otherRemote = /^([^/]*:|\\\\)/;

/** A backup is two restic snapshots: the shared files, then the farm's state, which completes it. */
export const stateSnapshotTag = 'farm';
export const filesTag = 'farm-files';
/** A backup has this third snapshot only if there are files that restic cannot take. */
export const archiveTag = 'farm-archive';
/** Snapshot tag for a backup with missing files. */
export const incompleteTag = 'farm-incomplete';
/** Snapshot tag for a backup whose state has copies of the targets of symlinks. */
export const linkedTag = 'farm-linked';
/** Prefix of the tag linking a state snapshot to its files snapshot. */
const filesOfPrefix = 'files-';
/** Prefix of the tag linking a state snapshot to its archive. */
const archiveOfPrefix = 'archive-';

export interface Snapshot {
  readonly id: string;
  /** Start time, in milliseconds since the epoch. */
  readonly time: number;
  readonly farm: string;
  readonly tags: readonly string[];
}

/** A finished backup of a farm. */
export interface Backup extends Snapshot {
  /** The snapshot with images, shared paths and uploads; undefined if the farm had none. */
  readonly files: string | undefined;
  /** The snapshot with the archive, if the backup needed one. */
  readonly archive: string | undefined;
  /** False if files could not be read, or a disk was not mounted. */
  readonly isComplete: boolean;
}

/** Converts `to` to a restic location. Directories are relative to `from`. Throws `backup.place`. */
export function locationOf(to: string, from: string): string {
  if (remote.test(to)) return to;
  if (to.startsWith('local:')) return `local:${resolve(from, to.slice('local:'.length))}`;
  if (scpLocation.test(to)) return `sftp:${to}`;
  const [, server] = /^\/(\/[^/]+)/.exec(to) ?? [];
  if (otherRemote.test(to) || (server !== undefined && !existsSync(server))) {
    const hint =
      'write sftp:USER@HOST:/DIR, or mount the share and name its directory; a local directory with a colon begins with ./';
    throw new FarmError(
      'backup.place',
      `${to} looks like a place on another machine, but restic does not know this form`,
      hint,
    );
  }
  return `local:${resolve(from, to)}`;
}

/** Returns the repository at `to`, or the one in farm.yaml. Throws `backup.nowhere` and `backup.inside`. */
export function repositoryOf(
  { directory, backup }: Pick<Farm, 'directory' | 'backup'>,
  to: string | undefined,
  passwordFile?: string,
): Repository {
  const named = to === undefined ? backup.to : resolveLocation(to);
  if (named === undefined) {
    const hint =
      'run farm backup --to DIR, or write `backup: { to: DIR }` in ' +
      'farm.yaml; another machine is safest: sftp:USER@HOST:/DIR';
    throw new FarmError('backup.nowhere', 'no backup destination is configured', hint);
  }
  const location = locationOf(named, directory);
  if (location.startsWith('local:') && isInside(location.slice('local:'.length), directory)) {
    throw new FarmError(
      'backup.inside',
      `${named} is in the farm's own directory, and would be lost with it`,
      'name another disk, or another machine',
    );
  }
  return {
    location,
    passwordFile: passwordFile ?? backup.passwordFile,
    cache: join(backupDirectory(directory), 'cache'),
  };
}

/** Makes a local path absolute; leaves remote locations remote. */
export function resolveLocation(to: string): string {
  return locationOf(to, process.cwd()).replace(/^local:/, '');
}

function isInside(path: string, directory: string): boolean {
  return isWithin(truePath(path), truePath(directory));
}

/** Lists a farm's snapshots, initializing a missing repository if `mayCreate` is set. */
export async function openOrInitRepository(
  repository: Repository,
  farm: string,
  mayCreate: boolean,
  signal?: AbortSignal,
): Promise<readonly Snapshot[]> {
  const found = await openRepository(repository, farm, mayCreate, signal);
  if (found === undefined) await restic(repository, ['init', '--quiet'], { signal });
  return found ?? [];
}

/** Lists a farm's snapshots. Returns undefined for a missing repository if `mayCreate` is set. */
export async function openRepository(
  repository: Repository,
  farm: string,
  mayCreate: boolean,
  signal?: AbortSignal,
): Promise<readonly Snapshot[] | undefined> {
  if (repository.location.startsWith('local:')) refuseUnmounted(repository.location.slice('local:'.length));
  try {
    return await snapshots(repository, farm, signal);
  } catch (error) {
    if (!isMissing(error)) throw error;
    if (mayCreate) return undefined;
    const hint = 'mount its disk; to start over there, such as on a new disk, add --init';
    throw new FarmError(
      'backup.missing',
      `there are no backups in ${repository.location}, but this farm has made some there`,
      hint,
      error,
    );
  }
}

const readSnapshots = listParser(() =>
  object({ id: text, time: text, hostname: text, tags: withDefault(anyList(text), []) }),
);

/** Returns all snapshots with one of farm's tags, the oldest first. */
export async function snapshots(
  repository: Repository,
  farm: string | undefined,
  signal?: AbortSignal,
): Promise<readonly Snapshot[]> {
  const { text: json } = await restic(
    repository,
    ['snapshots', '--json', '--no-lock', ...(farm === undefined ? [] : ['--host', farm])],
    { signal },
  );
  return readJson(json, readSnapshots)
    .map(({ id, time, hostname, tags }) => ({ id, time: Date.parse(time), farm: hostname, tags }))
    .filter(({ tags }) => [stateSnapshotTag, filesTag, archiveTag].some((tag) => tags.includes(tag)))
    .sort((one, other) => one.time - other.time);
}

export function filesOfTag(snapshot: string): string {
  return `${filesOfPrefix}${snapshot}`;
}

export function archiveOfTag(snapshot: string): string {
  return `${archiveOfPrefix}${snapshot}`;
}

/** Returns true if a snapshot is one of those that make up a backup. */
export function isPartOf({ id }: Snapshot, backup: Backup): boolean {
  return [backup.id, backup.files, backup.archive].some((prefix) => prefix !== undefined && id.startsWith(prefix));
}

/** Returns the finished backups among all snapshots, the oldest first. */
export function backupsIn(all: readonly Snapshot[]): readonly Backup[] {
  return all
    .filter(({ tags }) => tags.includes(stateSnapshotTag))
    .map((snapshot) => ({
      ...snapshot,
      isComplete: !snapshot.tags.includes(incompleteTag),
      files: snapshot.tags.find((tag) => tag.startsWith(filesOfPrefix))?.slice(filesOfPrefix.length),
      archive: snapshot.tags.find((tag) => tag.startsWith(archiveOfPrefix))?.slice(archiveOfPrefix.length),
    }));
}
