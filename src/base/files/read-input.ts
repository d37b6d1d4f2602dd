// Reads a file that a user has named or written. It may be a disk image, a device or an endless pipe by mistake.
import { closeSync, existsSync, fstatSync, openSync, readSync, statSync } from 'node:fs';
import { FarmError, systemCode, unlessError } from '../errors.ts';

/** A list of 100,000 users takes less than half of this. */
const maxInputBytes = 64 * 2 ** 20;
const chunkBytes = 64 * 1024;
const retryMs = 1;

/** Reads a path, or standard input for 0. Throws `file.too-large` and system errors. */
export function readInput(file: string | 0): Buffer {
  const fd = file === 0 ? 0 : openSync(file, 'r');
  try {
    const { size } = fstatSync(fd);
    if (size > maxInputBytes) throw tooLarge(file);
    let buffer = Buffer.allocUnsafe(size === 0 ? chunkBytes : size + 1);
    for (let length = 0; length <= maxInputBytes;) {
      if (length === buffer.length) buffer = Buffer.concat([buffer], Math.min(2 * length, maxInputBytes + 1));
      const count = readBlocking(fd, buffer.subarray(length));
      if (count === 0) return buffer.subarray(0, length);
      length += count;
    }
    throw tooLarge(file);
  } finally {
    if (file !== 0) closeSync(fd);
  }
}

/** Reads a file named on the command line, or standard input for `-`. Throws as `readInput`, with the same codes. */
export function readFileArgument(file: string): Buffer {
  try {
    return readInput(file === '-' ? 0 : file);
  } catch (error) {
    const code = systemCode(error);
    if (code === 'ENOENT')
      throw new FarmError('ENOENT', `there is no file ${file}`, 'check the name and the path', error);
    if (code === 'EISDIR') throw new FarmError('EISDIR', `${file} is a directory`, 'name a file', error);
    throw error;
  }
}

/** Any use of `process.stdin` makes a pipe non-blocking. */
function readBlocking(fd: number, buffer: Buffer): number {
  for (;;) {
    const count = unlessError(['EAGAIN'], () => readSync(fd, buffer));
    if (count !== undefined) return count;
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, retryMs);
  }
}

/** Throws `file.too-large` for a file that another program is about to read. That program reports other errors. */
export function refuseHugeFile(path: string): void {
  if (existsSync(path) && statSync(path).size > maxInputBytes) throw tooLarge(path);
}

function tooLarge(file: string | 0): FarmError {
  const message = `${file === 0 ? 'standard input' : file} is larger than ${maxInputBytes / 2 ** 20} MB`;
  return new FarmError(
    'file.too-large',
    message,
    'check that this is the right file: lists and configuration files are much smaller',
  );
}
