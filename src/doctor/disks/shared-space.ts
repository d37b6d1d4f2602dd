// Finds the shared paths whose own file system is nearly full, or has failed.
import { existsSync, statfsSync, statSync } from 'node:fs';
import { hasCode } from '../../base/errors.ts';
import { sharedDirectory } from '../../config/directory.ts';
import type { Farm } from '../../config/farm.ts';
import type { Finding } from '../finding.ts';

/** A file system is nearly full if nodes may write less than this part of it. */
const lowShare = 0.02;

export interface FullSharedPath {
  readonly path: string;
  /** The free space beyond the farm's reserve. */
  readonly writableBytes: number;
}

export function fullSharedPaths(directory: string, { profiles, reserve }: Farm): FullSharedPath[] {
  const writable = profiles.flatMap(({ shared }) => shared.filter(({ access }) => !access.readOnly));
  return [...new Set(writable.map(({ path }) => path))].flatMap((path) => {
    const at = sharedDirectory(directory, path);
    // Other checks report a missing disk, and the space of the farm's own.
    if (!existsSync(at) || statSync(at).dev === statSync(directory).dev) return [];
    const { bavail, blocks, bsize } = statfsSync(at);
    const writableBytes = Math.max(0, bavail * bsize - reserve);
    return writableBytes < lowShare * blocks * bsize ? [{ path, writableBytes }] : [];
  });
}

/** Returns a finding for each shared path that fails even stat(2), as an XFS does once it has shut down. */
export function failedSharedPathFindings(directory: string, { profiles }: Pick<Farm, 'profiles'>): readonly Finding[] {
  const paths = new Set(profiles.flatMap(({ shared }) => shared.map(({ path }) => path)));
  return [...paths]
    .filter((path) => givesIoError(sharedDirectory(directory, path)))
    .map((path) => ({
      check: 'disks',
      state: 'bad',
      message: `the disk with ${sharedDirectory('', path)} has failed, so nodes cannot use ${path}`,
      hint: 'look for the cause with dmesg, and mount the disk again (farm docs server/failures#a-failing-disk)',
    }));
}

function givesIoError(path: string): boolean {
  try {
    statSync(path);
    return false;
  } catch (error) {
    // Other checks report a directory that is missing or closed to this user.
    return hasCode(error, ['EIO']);
  }
}

export function fullSharedPathFinding({ path, writableBytes }: FullSharedPath): Finding {
  return {
    check: 'space',
    state: 'warn',
    message: `the disk with shared${path} is nearly full: nodes can write ${Math.floor(writableBytes / 1024 ** 2)} MiB more`,
    hint: 'free some space there (farm user usage shows who uses it), or lower `reserve` in farm.yaml',
  };
}
