// Remembers that a disk has failed a request, and finds out when it works again.
import { constants } from 'node:fs';
import { hasCode, systemCode } from '../errors.ts';
import { closeAsync, fsyncAsync, openAsync, writeFullyAsync } from './async-fs.ts';

export type FailureKind = 'errors' | 'read-only' | 'full';

export interface DiskFailure {
  readonly kind: FailureKind;
  /** A read has failed, which a later write that succeeds does not disprove. */
  readonly isOfRead: boolean;
  /** A time of `performance.now`. */
  readonly atMs: number;
}

/** libuv has no names for EUCLEAN (117) and EBADMSG (74), by which ext4 and XFS report damage. */
const kindByCode: Readonly<Record<string, FailureKind>> = {
  EIO: 'errors',
  'Unknown system error -117': 'errors',
  'Unknown system error -74': 'errors',
  EROFS: 'read-only',
  ENOSPC: 'full',
};

/** Returns undefined unless the error, or one of its causes, is a fault of the disk. */
export function failureKindOf(error: unknown): FailureKind | undefined {
  if (!(error instanceof Error)) return undefined;
  return kindByCode[systemCode(error) ?? ''] ?? failureKindOf(error.cause);
}

/** The flag of open(2) for a file without a name, which Node.js does not define. */
export const O_TMPFILE = 0o20000000 | constants.O_DIRECTORY;

/**
 * Writes and syncs a file without a name in `directory`. Returns how that has failed, or `unknown` if the directory is
 * gone or cannot have such files.
 */
export async function tryWriting(directory: string): Promise<FailureKind | 'works' | 'unknown'> {
  try {
    const fd = await openAsync(directory, O_TMPFILE | constants.O_RDWR, 0o600);
    await writeFullyAsync(fd, Buffer.alloc(1), 0)
      .then(() => fsyncAsync(fd))
      .finally(() => closeAsync(fd));
    return 'works';
  } catch (error) {
    if (systemCode(error) === undefined) throw error;
    return failureKindOf(error) ?? (hasCode(error, ['EDQUOT']) ? 'full' : 'unknown');
  }
}
