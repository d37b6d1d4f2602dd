// Copies files up from the base, preserving holes.

import { constants } from 'node:fs';
import { dirname } from 'node:path';
import {
  copyFileAsync,
  fsyncAsync,
  ftruncateAsync,
  readFullyAsync,
  statAsync,
  withOpenFile,
  writeFullyAsync,
} from '../../base/disk/async-fs.ts';
import { hasCode } from '../../base/errors.ts';
import { chownToDirectoryOwnerAsync } from '../../base/files/owner.ts';
import type { Content } from '../base.ts';
import { ioError } from '../open-files.ts';

/** Unit of `blocks` in stat(2), in bytes. */
export const sectorBytes = 512;

const chunkBytes = 1 << 20;
/** The usual file system block size. */
const minHoleBytes = 4096;
const zeros = Buffer.alloc(minHoleBytes);

/** Upper bound on the disk space for copying the first `size` bytes. Throws `TreeError`. */
export async function maxCopyBytes(source: Content, size: number): Promise<number> {
  if (source.kind === 'bytes') return size;
  try {
    return Math.min((await statAsync(source.path)).blocks * sectorBytes, size);
  } catch (error) {
    throw ioError(error);
  }
}

/** Copies the first `size` bytes of `source` to `path`, by reflink if possible, and syncs. Throws system errors. */
export async function copyContent(path: string, source: Content, size: number): Promise<void> {
  const isLinked =
    source.kind === 'file' && size >= (await statAsync(source.path)).size && (await tryReflink(source.path, path));
  await withOpenFile(path, isLinked ? 'r+' : 'w', async (to) => {
    if (!isLinked) {
      if (source.kind === 'bytes') await writeFullyAsync(to, source.bytes.subarray(0, size), 0);
      else await withOpenFile(source.path, 'r', (from) => copyChunks(from, to, size));
      await ftruncateAsync(to, size); // trailing zeros become a hole
    }
    await chownToDirectoryOwnerAsync(to, dirname(path));
    await fsyncAsync(to);
  });
}

/** Returns false if reflinks are unsupported. */
async function tryReflink(from: Buffer, to: string): Promise<boolean> {
  try {
    await copyFileAsync(from, to, constants.COPYFILE_FICLONE_FORCE);
    return true;
  } catch (error) {
    if (hasCode(error, ['ENOTSUP', 'EOPNOTSUPP', 'ENOTTY', 'ENOSYS', 'EXDEV', 'EINVAL'])) return false;
    throw error;
  }
}

/** Copies the blocks that are not all zeros. */
async function copyChunks(from: number, to: number, size: number): Promise<void> {
  const buffer = Buffer.allocUnsafe(Math.min(chunkBytes, size));
  for (let at = 0; at < size;) {
    const count = await readFullyAsync(from, buffer.subarray(0, Math.min(buffer.length, size - at)), at);
    if (count === 0) break;
    for (const [start, end] of nonZeroRanges(buffer.subarray(0, count)))
      await writeFullyAsync(to, buffer.subarray(start, end), at + start);
    at += count;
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
