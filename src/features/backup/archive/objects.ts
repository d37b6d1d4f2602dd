// Reaches objects by descriptors, which works at any depth and follows no symlink, and reads and sets their attributes.
import { type BigIntStats, chmodSync, chownSync, closeSync, constants, openSync } from 'node:fs';
import { readAttributesSync, removeAclsSync, setAttributeSync, setTimesSync } from '../../../base/disk/system-calls.ts';
import { unlessError } from '../../../base/errors.ts';
import { O_PATH } from '../../../vfs/disk/descriptors.ts';
import type { Attributes } from './format.ts';

/** Returns a path that leads to the open object itself, also if that is a symlink. */
export function pathOf(fd: number): string {
  return `/proc/self/fd/${fd}`;
}

/** `name` has one character per byte. */
export function entryOf(directory: number, name: string): Buffer {
  return Buffer.from(`${pathOf(directory)}/${name}`, 'latin1');
}

export function openEntry(directory: number, name: string): number {
  return openSync(entryOf(directory, name), O_PATH | constants.O_NOFOLLOW);
}

/** Follows symlinks, so it is only for the administrator's paths. */
export function openDirectory(path: string): number {
  return openSync(path, O_PATH | constants.O_DIRECTORY);
}

export function closing(fd: number): Disposable & { readonly fd: number } {
  return { fd, [Symbol.dispose]: () => closeSync(fd) };
}

export function readAttributes(fd: number, stat: BigIntStats): Attributes {
  return {
    mode: Number(stat.mode),
    uid: Number(stat.uid),
    gid: Number(stat.gid),
    mtimeNs: String(stat.mtimeNs),
    extended: readAttributesSync(pathOf(fd)).map(([name, value]) => [name, value.toString('base64')]),
  };
}

/** Like restic, it leaves the owner alone for a user who may not change that. */
export function setAttributes(fd: number, { mode, uid, gid, mtimeNs, extended }: Attributes): void {
  const path = pathOf(fd);
  const isSymlink = (mode & constants.S_IFMT) === constants.S_IFLNK;
  unlessError(process.geteuid?.() === 0 ? [] : ['EPERM'], () => chownSync(path, uid, gid));
  // The object may have inherited ACLs from its directory.
  if (!isSymlink) removeAclsSync(path);
  for (const [name, value] of extended) setAttributeSync(path, name, Buffer.from(value, 'base64'));
  if (!isSymlink) chmodSync(path, mode & 0o7777);
  setTimesSync(path, BigInt(mtimeNs));
}
