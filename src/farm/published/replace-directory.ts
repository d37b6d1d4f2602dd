// Puts new contents in the place of a directory that farm has written.
import { mkdtempSync, readdirSync, renameSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { makeDirectory } from '../../base/files/make-directory.ts';
import { mountedError, mountsWithin, removeTree } from '../../base/files/remove-tree.ts';

/** The directory that mke2fs makes at the top of a disk. */
export const lostAndFound = 'lost+found';

export interface Replacement {
  /** A real path. The caller has checked that everything in it is farm's. */
  readonly target: string;
  readonly exists: boolean;
  /** The file by which the directory is known as farm's. */
  readonly manifestName: string;
  /** Writes the new contents into an empty directory. */
  readonly write: (staging: string) => void;
}

/**
 * Replaces the directory as a whole. A mount point cannot be renamed, so its entries are replaced one by one. Throws
 * `file.mounted` if something is mounted further down.
 */
export function replaceDirectory({ target, exists, manifestName, write }: Replacement): void {
  const points = exists ? mountsWithin(target) : [];
  const below = points.find((point) => point !== target);
  if (below !== undefined) throw mountedError(below);
  const isMountPoint = points.length > 0;
  makeDirectory(dirname(target));
  const staging = mkdtempSync(`${isMountPoint ? `${target}/` : target}.new-`);
  try {
    write(staging);
    if (isMountPoint) swapEntries(staging, target, manifestName);
    else if (exists) swap(staging, target);
    else renameSync(staging, target);
  } finally {
    removeTree(staging);
  }
}

function swap(staging: string, target: string): void {
  const old = mkdtempSync(`${target}.old-`);
  try {
    renameSync(target, `${old}/tree`);
    try {
      renameSync(staging, target);
    } catch (error) {
      renameSync(`${old}/tree`, target);
      throw error;
    }
  } finally {
    removeTree(old);
  }
}

/** The old entries end up in `staging`. The manifest comes last, so that half a directory never passes for a whole. */
function swapEntries(staging: string, target: string, manifestName: string): void {
  const namesIn = (directory: string): readonly string[] => readdirSync(directory, 'latin1');
  const move = (name: string, from: string, to: string): void => renameSync(child(from, name), child(to, name));
  const fresh = namesIn(staging).filter((name) => name !== manifestName);
  const old = mkdtempSync(`${staging}/.old-`);
  for (const name of namesIn(target)) if (name !== lostAndFound && name !== basename(staging)) move(name, target, old);
  for (const name of [...fresh, manifestName]) move(name, staging, target);
}

/** `name` has one character for each byte. */
function child(directory: string, name: string): Buffer {
  return Buffer.concat([Buffer.from(`${directory}/`), Buffer.from(name, 'latin1')]);
}
