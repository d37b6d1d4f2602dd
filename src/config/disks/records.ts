// Remembers the disks that the server and backups have seen, since not every disk is in fstab.

import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { FarmError, unlessError, unlessGone, WireError } from '../../base/errors.ts';
import { examined } from '../../base/files/mounts.ts';
import { chownToDirectoryOwner, makeOwnedDirectory } from '../../base/files/owner.ts';
import { readState } from '../../base/files/read-input.ts';
import { replaceFile } from '../../base/files/replace-file.ts';
import { readJson } from '../../base/json/read.ts';
import { anyList, anyText, integer, objectParser, optional, text } from '../../base/json/schemas.ts';
import { identityOf } from '../../vfs/disk/object.ts';
import { backupDirectory } from '../directory.ts';

/** File in state/backup with the `DiskRecords`. */
export const disksFile = 'disks';

const readSeen = objectParser(() => ({
  path: anyText,
  identity: text,
  /** When a disk was first seen at this mount point, in milliseconds since the epoch, if that is known. */
  since: optional(integer),
}));
export type SeenDirectory = ReturnType<typeof readSeen>;

const readDisks = objectParser(() => ({
  /** Mount points that held files of the farm, by absolute path. */
  mounts: anyList(readSeen.schema),
  /** Non-empty shared paths and symlinked directories, relative to the farm directory. */
  parts: anyList(readSeen.schema),
}));
export type DiskRecords = ReturnType<typeof readDisks>;

export const noRecords: DiskRecords = { mounts: [], parts: [] };

export function readRecords(directory: string): DiskRecords {
  const path = recordsPath(directory);
  const json = unlessError(['ENOENT', 'EACCES'], () => readState(path));
  if (json === undefined) return noRecords;
  try {
    return readJson(json, readDisks);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    throw new FarmError(
      'backup.unmounted',
      `${path} is damaged`,
      'check that all disks are mounted, then delete it or run: farm backup --forget-disks',
      error,
    );
  }
}

/** Returns the record of the disk that is mounted at `path`: the one in `mounts`, if that is still right. */
export function mountRecord(path: string, { mounts }: DiskRecords): SeenDirectory {
  const identity = identityAt(path);
  const known = mounts.find((seen) => seen.path === path && seen.identity === identity && seen.since !== undefined);
  return known ?? { path, identity, since: Date.now() };
}

export function identityAt(path: string): string {
  return examined(() => identityOf(statSync(path, { bigint: true })), 'unknown');
}

export function isEmpty(directory: string): boolean {
  return examined(() => (unlessGone(() => readdirSync(directory)) ?? []).length === 0, false);
}

export function recordsPath(directory: string): string {
  return join(backupDirectory(directory), disksFile);
}

export function writeRecords(directory: string, records: DiskRecords): void {
  makeOwnedDirectory(backupDirectory(directory), 0o700);
  replaceFile(recordsPath(directory), JSON.stringify(records), 0o600);
  chownToDirectoryOwner(recordsPath(directory), backupDirectory(directory));
}
