// Copies files up from the base, preserving holes.
import { closeSync, constants, copyFileSync, ftruncateSync, openSync, statSync } from 'node:fs';
import { hasCode } from '../../base/errors.ts';
import type { Content } from '../base.ts';
import { ioError, readFully, writeFully } from '../open-files.ts';

/** Unit of `blocks` in stat(2), in bytes. */
export const sectorBytes = 512;

const chunkBytes = 1 << 20;
/** The usual file system block size. */
const minHoleBytes = 4096;
const zeros = Buffer.alloc(minHoleBytes);

/** Upper bound on the disk space for copying the first `size` bytes. Throws `TreeError`. */
export function maxCopyBytes(source: Content, size: number): number {
  if (source.kind === 'bytes') return size;
  try {
    return Math.min(statSync(source.path).blocks * sectorBytes, size);
  } catch (error) {
    throw ioError(error);
  }
}

/**
 * Copies the first `size` bytes of `source` to `path`, by reflink if possible, yielding after each chunk. Returns a
 * descriptor for the caller to sync and close. Throws system errors.
 */
export function* copyContent(path: string, source: Content, size: number): Generator<void, number> {
  if (source.kind === 'file' && size >= statSync(source.path).size && tryReflink(source.path, path))
    return openSync(path, 'r+');
  const to = openSync(path, 'w', 0o600);
  try {
    if (source.kind === 'bytes') writeFully(to, source.bytes.subarray(0, size), 0);
    else yield* copyChunks(source.path, to, size);
    ftruncateSync(to, size); // trailing zeros become a hole
    return to;
  } catch (error) {
    closeSync(to);
    throw error;
  }
}

/** Returns false if reflinks are unsupported. */
function tryReflink(from: Buffer, to: string): boolean {
  try {
    copyFileSync(from, to, constants.COPYFILE_FICLONE_FORCE);
    return true;
  } catch (error) {
    if (hasCode(error, ['ENOTSUP', 'EOPNOTSUPP', 'ENOTTY', 'ENOSYS', 'EXDEV', 'EINVAL'])) return false;
    throw error;
  }
}

/** Copies the blocks that are not all zeros. */
function* copyChunks(path: Buffer, to: number, size: number): Generator<void> {
  const from = openSync(path, 'r');
  try {
    const buffer = Buffer.allocUnsafe(Math.min(chunkBytes, size));
    for (let at = 0; at < size; ) {
      const count = readFully(from, buffer.subarray(0, Math.min(buffer.length, size - at)), at);
      if (count === 0) break;
      for (const [start, end] of nonZeroRanges(buffer.subarray(0, count)))
        writeFully(to, buffer.subarray(start, end), at + start);
      at += count;
      yield;
    }
  } finally {
    closeSync(from);
  }
}

function* nonZeroRanges(bytes: Buffer): Iterable<readonly [start: number, end: number]> {
  let start: number | undefined;
  for (let at = 0; at < bytes.length; at += minHoleBytes) {
    const block = bytes.subarray(at, at + minHoleBytes);
    const isEmpty = block.equals(block.length === minHoleBytes ? zeros : zeros.subarray(0, block.length));
    if (!isEmpty) start ??= at;
    else if (start !== undefined) {
      yield [start, at];
      start = undefined;
    }
  }
  if (start !== undefined) yield [start, bytes.length];
}
