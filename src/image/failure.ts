// Translates system errors during an image build: disk full, permission denied, read-only file system.
import { statfsSync } from 'node:fs';
import { errorMessage, FarmError, systemCode } from '../base/errors.ts';

/** Messages from libc and apt. */
const diskFullPattern = /No space left on device|Disk quota exceeded|don't have enough free space/;

/** Errors whose message quotes a program's output. */
const programErrorCodes: ReadonlySet<string> = new Set(['program.failed', 'image.enter']);

export function isDiskFullMessage(text: string): boolean {
  return diskFullPattern.test(text);
}

/** Returns true for an errno in this process, as opposed to the broken pipe that a child then reports. */
export function isSystemError(error: unknown): boolean {
  return /^E[A-Z]+$/.test(systemCode(error) ?? '');
}

/**
 * Maps `error` to `image.full`, `image.read-only` or `image.owner` where applicable. `directory` is the image's or an
 * ancestor.
 */
export function translateImageError(error: unknown, directory: string): unknown {
  const code = systemCode(error);
  if (
    code === 'ENOSPC' ||
    code === 'EDQUOT' ||
    (error instanceof FarmError && programErrorCodes.has(error.code) && isDiskFullMessage(error.message))
  ) {
    return new FarmError(
      'image.full',
      `there is not enough space for the image in ${directory}: ${freeMegabytes(directory)}`,
      diskFullHint(),
      error,
    );
  }
  if (code === 'EROFS') {
    return new FarmError(
      'image.read-only',
      `${directory} cannot be changed: ${errorMessage(error)}`,
      'remount its file system writable; existing images still boot',
      error,
    );
  }
  if (code === 'EACCES' || code === 'EPERM') {
    return new FarmError(
      'image.owner',
      `${directory} cannot be changed by this user: ${errorMessage(error)}`,
      'run this as its owner, or as root',
      error,
    );
  }
  return error;
}

/** Describes the free space after cleanup. */
function freeMegabytes(directory: string): string {
  try {
    const { bavail, bsize } = statfsSync(directory);
    return `${Math.round((bavail * bsize) / 1e6)} MB are free after removing the partial build`;
  } catch (error) {
    if (systemCode(error) === undefined) throw error;
    return 'the disk or a quota is full';
  }
}

function diskFullHint(): string {
  const elsewhere = process.geteuid?.() === 0 ? '' : '; also check $TMPDIR, where packages are installed';
  return `free some space (see df -h); if there are older versions, farm image gc removes the unused ones${elsewhere}`;
}
