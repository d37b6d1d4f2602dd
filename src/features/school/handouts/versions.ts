// Compares the files of a handout with those that a pupil has under the same names.

import { createHash } from 'node:crypto';
import { readSync } from 'node:fs';
import { FarmError, hasCode } from '../../../base/errors.ts';
import type { UserAccount } from '../../../config/users/accounts.ts';
import type { Components } from '../../../vfs/disk/search.ts';
import type { Lesson } from './lesson.ts';
import { digestLength, pathDigest } from './receipts.ts';
import { SourceFolder } from './source-folder.ts';

export interface HandoutFile {
  readonly path: Components;
  /** The digest of `path`. */
  readonly key: string;
  /** The digest of the content. */
  readonly version: string;
  readonly size: number;
  readonly isOwnerOnly: boolean;
}

const chunk = Buffer.allocUnsafe(256 * 1024);

/** Throws as `SourceFolder.read`. */
export function describeFile(folder: SourceFolder, path: Components): HandoutFile {
  return folder.read(path, (fd, stat) => {
    const size = Number(stat.size);
    return {
      path,
      key: pathDigest(path),
      version: versionOf(fd, size),
      size,
      isOwnerOnly: (stat.mode & 0o44n) === 0n,
    };
  });
}

export function hasSameCopy(lesson: Lesson, pupil: UserAccount, target: Components, file: HandoutFile): boolean {
  try {
    return lesson.inHome(pupil, (home) =>
      new SourceFolder(home, target, pupil.uid).read(
        file.path,
        (fd, { size }) => Number(size) === file.size && versionOf(fd, file.size) === file.version,
      ),
    );
  } catch (error) {
    if (error instanceof FarmError || hasCode(error, ['ENOENT', 'ENOTDIR'])) return false;
    throw error;
  }
}

function versionOf(fd: number, size: number): string {
  const hash = createHash('sha256');
  let position = 0;
  while (position < size) {
    const length = readSync(fd, chunk, 0, Math.min(chunk.length, size - position), position);
    if (length === 0) break;
    hash.update(chunk.subarray(0, length));
    position += length;
  }
  return hash.digest('hex').slice(0, digestLength);
}
