// Reads a file that a user has named or written. It may be a disk image, a device or an endless pipe by mistake.
import { closeSync, existsSync, fstatSync, openSync, readSync, statSync } from 'node:fs';
import { FarmError, systemCode, unlessError } from '../errors.ts';

/** The largest file of each kind, in MB. docs/reference/limits.md states them. */
const maxMegabytes = {
  /** A password, a key, a certificate, a script, or the settings of one program. */
  settings: 1,
  /** farm.yaml, a recipe, a template or a map. 10,000 users with an RSA key each take about 10 MB. */
  configuration: 16,
  /** A list that another program has exported, or a program. */
  data: 64,
  /** A file in state/ that is read whole. */
  state: 128,
  /** A file that a recipe copies into an image. Node.js reads less than 2 GB at once. */
  copied: 2000,
} as const;
export type InputKind = keyof typeof maxMegabytes;

const chunkBytes = 64 * 1024;
const retryMs = 1;

/** Reads a path, or standard input for 0. Throws `file.too-large` and system errors. */
export function readInput(file: string | 0, kind: InputKind = 'configuration'): Buffer {
  const maxInputBytes = maxMegabytes[kind] * 2 ** 20;
  const fd = file === 0 ? 0 : openSync(file, 'r');
  try {
    const { size } = fstatSync(fd);
    if (size > maxInputBytes) throw tooLarge(file, kind);
    let buffer = Buffer.allocUnsafe(size === 0 ? chunkBytes : size + 1);
    for (let length = 0; length <= maxInputBytes;) {
      if (length === buffer.length) buffer = Buffer.concat([buffer], Math.min(2 * length, maxInputBytes + 1));
      const count = readBlocking(fd, buffer.subarray(length));
      if (count === 0) return buffer.subarray(0, length);
      length += count;
    }
    throw tooLarge(file, kind);
  } finally {
    if (file !== 0) closeSync(fd);
  }
}

/** Reads the text of a file in state/. Throws as `readInput`. */
export function readState(path: string): string {
  return readInput(path, 'state').toString();
}

/** Reads a list named on the command line, or standard input for `-`. Throws as `readInput`, with the same codes. */
export function readFileArgument(file: string): Buffer {
  try {
    return readInput(file === '-' ? 0 : file, 'data');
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

/** Throws `file.too-large` for a password file that another program is about to read. That program reports other errors. */
export function refuseHugeFile(path: string): void {
  if (existsSync(path) && statSync(path).size > maxMegabytes.settings * 2 ** 20) throw tooLarge(path, 'settings');
}

function tooLarge(file: string | 0, kind: InputKind): FarmError {
  return beyondLimit(`${file === 0 ? 'standard input' : file} is larger than ${maxMegabytes[kind]} MB`);
}

/** Throws `file.too-large` if the global `pattern` occurs more than `max` times. A parser's work grows with such a count. */
export function refuseMany(text: string, file: string, pattern: RegExp, max: number, what: string): void {
  if (text.length > max && text.matchAll(pattern).drop(max).next().done !== true)
    throw beyondLimit(`${file} has more than ${max} ${what}`);
}

/** Throws `file.too-large` if a line has more than `max` characters. */
export function refuseLongLines(text: string, file: string, max: number): void {
  if (text.length > max && text.matchAll(/[^\r\n]+/g).some(([line]) => line.length > max))
    throw beyondLimit(`${file} has a line of more than ${max} characters`);
}

export function beyondLimit(message: string): FarmError {
  const hint = 'check that this is the right file, and that no program has appended to it (farm docs reference/limits)';
  return new FarmError('file.too-large', message, hint);
}
