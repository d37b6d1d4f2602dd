// Lists and opens the files of a folder that its owner may change at any time. It follows no symlink, opens only
// regular files, and reads nothing that the owner could not read.
import { type BigIntStats, closeSync, constants, fstatSync, opendirSync, openSync } from 'node:fs';
import { FarmError, systemCode } from '../../../base/errors.ts';
import { closing, failureMessage } from '../../../users/directory-fds.ts';
import { fdPath, lstatAt, openDirectoryAt, withPathFd } from '../../../vfs/disk/descriptors.ts';
import { minChargedBytes } from '../../../vfs/disk/owner-usage.ts';
import type { Components } from '../../../vfs/disk/search.ts';

/** The most entries in a handout. Each entry costs an fsync, and a whole class waits for the sum. */
export const maxEntries = 5000;
export const maxDepth = 32;

export interface Entry {
  readonly path: Components;
  readonly isDirectory: boolean;
  /** The most that a copy adds to a quota. */
  readonly bytes: number;
}

export interface Omission {
  readonly path: Components;
  readonly reason: string;
  /** True for a symlink, a socket or the like. */
  readonly hasNoContent?: boolean;
}

export interface Listing {
  /** Directories before their contents, then files, the smallest first. */
  readonly entries: readonly Entry[];
  readonly leftOut: readonly Omission[];
  /** The files and folders that the caller did not want. */
  readonly skipped: readonly Components[];
}

/** Runs `act` with a descriptor of the directory `path` below `top`. Throws ENOENT, or ENOTDIR for a symlink. */
export function below<Result>(top: number, path: Components, act: (fd: number) => Result): Result {
  const [name, ...rest] = path;
  if (name === undefined) return act(top);
  const fd = openDirectoryAt(top, name);
  return closing(fd, () => below(fd, rest, act));
}

/** Returns at most `limit` names, however large the directory is. */
export function namesIn(directory: number, limit: number): readonly string[] {
  const stream = opendirSync(fdPath(directory).toString(), { encoding: 'latin1' });
  try {
    const names: string[] = [];
    while (names.length < limit) {
      const entry = stream.readSync();
      if (entry === null) break;
      names.push(entry.name);
    }
    return names.sort();
  } finally {
    stream.closeSync();
  }
}

/** Counts holes too: the copy has to read them. */
export function copiedBytes(size: bigint): number {
  return Math.max(1, Math.ceil(Number(size) / minChargedBytes)) * minChargedBytes;
}

export function totalBytes(entries: readonly Entry[]): number {
  return entries.reduce((sum, { bytes }) => sum + bytes, 0);
}

/** Converts a system error to a reason for the user, and rethrows any other. */
export function reasonOf(error: unknown): string {
  if (error instanceof FarmError) return error.message;
  if (systemCode(error) === undefined) throw error;
  return failureMessage(error);
}

export class SourceFolder {
  private readonly top: number;
  private readonly path: Components;
  private readonly uid: bigint;

  /** `path` leads from `top`, the owner's home, to the folder. */
  constructor(top: number, path: Components, uid: number) {
    this.top = top;
    this.path = path;
    this.uid = BigInt(uid);
  }

  /** Lists breadth first, so that a large subtree cannot hide the files above it. Throws as `inside`. */
  list(skips: (name: string) => boolean = () => false): Listing {
    const skipped: Components[] = [];
    const entries: Entry[] = [];
    const leftOut: Omission[] = [];
    const queue: Components[] = [[]];
    let remaining = maxEntries;
    for (const path of queue) {
      try {
        this.inside(path, (fd) => {
          const names = namesIn(fd, remaining + 1);
          skipped.push(...names.filter(skips).map((name) => [...path, name]));
          for (const name of names.slice(0, remaining).filter((each) => !skips(each))) {
            const found = this.classify([...path, name], lstatAt(fd, name));
            if ('reason' in found) leftOut.push(found);
            else entries.push(found);
            if ('isDirectory' in found && found.isDirectory) queue.push(found.path);
          }
          remaining -= names.length;
        });
      } catch (error) {
        if (path.length === 0) throw error;
        leftOut.push({ path, reason: reasonOf(error) });
      }
      if (remaining >= 0) continue;
      leftOut.unshift({ path, reason: `everything after the first ${maxEntries} files and folders` });
      break;
    }
    entries.sort((a, b) => Number(b.isDirectory) - Number(a.isDirectory) || a.bytes - b.bytes);
    return { entries, leftOut, skipped };
  }

  /** Runs `act` with the open file. Throws `handout.unreadable` if it was replaced since the listing. */
  read<Result>(path: Components, act: (fd: number, stat: BigIntStats) => Result): Result {
    return this.inside(path.slice(0, -1), (parent) =>
      withPathFd(parent, path.at(-1) ?? '', (handle, stat) => {
        const reason = stat.isDirectory() ? 'it has become a folder' : this.refusal(stat);
        if (reason !== undefined) throw new FarmError('handout.unreadable', reason);
        // Without O_NONBLOCK, so that it waits until nfsd has recalled a node's delegation of the file.
        const fd = openSync(fdPath(handle), constants.O_RDONLY);
        return closing(fd, () => act(fd, stat));
      }),
    );
  }

  /** Enters a directory of the folder. Throws `handout.unreadable` and file system errors. */
  private inside<Result>(path: Components, act: (fd: number) => Result): Result {
    let fd = openDirectoryAt(this.top, '.');
    try {
      for (const name of [...this.path, ...path]) {
        const parent = fd;
        fd = withPathFd(parent, name, (handle, stat) => {
          const reason = stat.isFile() ? 'a file, not a folder' : this.refusal(stat);
          if (reason !== undefined) throw new FarmError('handout.unreadable', reason);
          return openDirectoryAt(handle, '.');
        });
        closeSync(parent);
      }
      return act(fd);
    } finally {
      closeSync(fd);
    }
  }

  private classify(path: Components, stat: BigIntStats | undefined): Entry | Omission {
    if (stat === undefined) return { path, reason: 'deleted meanwhile' };
    const reason = this.refusal(stat);
    if (reason !== undefined) return { path, reason, hasNoContent: !stat.isFile() && !stat.isDirectory() };
    if (!stat.isDirectory()) return { path, isDirectory: false, bytes: copiedBytes(stat.size) };
    return path.length < maxDepth
      ? { path, isDirectory: true, bytes: minChargedBytes }
      : { path, reason: `more than ${maxDepth} folders deep` };
  }

  private refusal(stat: BigIntStats): string | undefined {
    if (stat.isSymbolicLink()) return 'a symbolic link';
    if (!stat.isFile() && !stat.isDirectory()) return 'neither a file nor a folder';
    if (stat.dev !== fstatSync(this.top, { bigint: true }).dev) return 'on another file system';
    if (stat.uid === this.uid) return undefined;
    const isPublic = stat.isDirectory() ? (stat.mode & 0o5n) === 0o5n : (stat.mode & 0o4n) !== 0n && stat.nlink === 1n;
    return isPublic ? undefined : 'it belongs to somebody else';
  }
}
