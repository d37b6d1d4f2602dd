// File system calls that run in libuv's thread pool. Unlike node:fs/promises, they work on plain descriptors.

import {
  chmod,
  chown,
  close,
  copyFile,
  fdatasync,
  fsync,
  ftruncate,
  link,
  lstat,
  mkdir,
  open,
  opendir,
  read,
  readdir,
  readlink,
  rename,
  rmdir,
  stat,
  statfs,
  symlink,
  unlink,
  utimes,
  write,
} from 'node:fs';
import { promisify } from 'node:util';
import { systemCode } from '../errors.ts';

export const chmodAsync = promisify(chmod);
export const chownAsync = promisify(chown);
export const closeAsync = promisify(close);
export const copyFileAsync = promisify(copyFile);
export const fdatasyncAsync = promisify(fdatasync);
export const fsyncAsync = promisify(fsync);
export const ftruncateAsync = promisify(ftruncate);
export const linkAsync = promisify(link);
export const lstatAsync = promisify(lstat);
export const mkdirAsync = promisify(mkdir);
export const openAsync = promisify(open);
export const opendirAsync = promisify(opendir);
export const readdirAsync = promisify(readdir);
export const readlinkAsync = promisify(readlink);
export const renameAsync = promisify(rename);
export const rmdirAsync = promisify(rmdir);
export const statAsync = promisify(stat);
export const statfsAsync = promisify(statfs);
export const symlinkAsync = promisify(symlink);
export const unlinkAsync = promisify(unlink);
export const utimesAsync = promisify(utimes);

function transfer(call: (done: (error: Error | null, count: number) => void) => void): Promise<number> {
  return new Promise((resolve, reject) => call((error, count) => (error === null ? resolve(count) : reject(error))));
}

/** Reads until `target` is full or the file ends; returns the number of bytes. */
export async function readFullyAsync(fd: number, target: Buffer, offset: number): Promise<number> {
  let at = 0;
  while (at < target.length) {
    const count = await transfer((done) => read(fd, target, at, target.length - at, offset + at, done));
    if (count === 0) break;
    at += count;
  }
  return at;
}

/** Writes all of `bytes` at `offset`, or at the descriptor's position if `offset` is null. */
export async function writeFullyAsync(fd: number, bytes: Buffer, offset: number | null): Promise<void> {
  for (let at = 0; at < bytes.length;)
    at += await transfer((done) => write(fd, bytes, at, bytes.length - at, offset === null ? null : offset + at, done));
}

/** Runs `act` with a descriptor of the file, and closes it afterwards. */
export async function withOpenFile<Result>(
  path: Buffer | string,
  flags: string | number,
  act: (fd: number) => Promise<Result>,
): Promise<Result> {
  const fd = await openAsync(path, flags, 0o600);
  try {
    return await act(fd);
  } finally {
    await closeAsync(fd);
  }
}

/** Resolves to undefined if the call fails because the file does not exist. */
export function unlessMissing<Result>(call: Promise<Result>): Promise<Result | undefined> {
  return call.catch((error: unknown) => (systemCode(error) === 'ENOENT' ? undefined : Promise.reject(error)));
}

/** Nobody looks at what preloads read, so they all share one buffer. */
let preloadBuffer: Buffer | undefined;

/** Reads the start of a file, if it exists, so that a blocking read finds it in the kernel's cache. */
export async function preloadFile(path: string, maxBytes = Number.POSITIVE_INFINITY): Promise<void> {
  preloadBuffer ??= Buffer.allocUnsafeSlow(64 * 1024);
  const chunk = preloadBuffer;
  const readThrough = async (fd: number) => {
    for (let at = 0; at < maxBytes; at += chunk.length)
      if ((await readFullyAsync(fd, chunk, at)) < chunk.length) return;
  };
  await unlessMissing(withOpenFile(path, 'r', readThrough));
}

/** Does the same for the names of a directory. */
export async function preloadDirectory(path: string, maxNames = Number.POSITIVE_INFINITY): Promise<void> {
  let count = 0;
  for await (const _entry of await opendirAsync(path, { bufferSize: 256 })) if (++count >= maxNames) break;
}
