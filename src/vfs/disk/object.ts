// Converts statx(2) results and file system errors for disk trees.
import type { BigIntStats } from 'node:fs';
import { errorMessage, systemCode } from '../../base/errors.ts';
import { fromNanoseconds } from '../timestamp.ts';
import {
  type Attributes,
  type Device,
  type Kind,
  type Name,
  nameMax,
  type ObjectAcl,
  type ObjectId,
  TreeError,
  type TreeErrorCode,
} from '../tree.ts';

/** Inode number and birth time, which together survive inode reuse (src/vfs/disk/README.md). */
export type Identity = string;

export function identityOf(stat: BigIntStats): Identity {
  return `${stat.ino}.${stat.birthtimeNs}`;
}

/** Returns the identity before an overlayfs copy-up from a lower layer without birth times, such as squashfs. */
export function lowerIdentityOf(stat: BigIntStats): Identity {
  return `${stat.ino}.0`;
}

export function inodeIn(identity: Identity): string {
  return identity.slice(0, identity.indexOf('.'));
}

/** Whether another tree is mounted on a directory entry. */
export type IsMountPoint = (directory: Identity, name: Name) => boolean;

/**
 * A time as set by a client and as stored, since Node truncates to microseconds. Both in nanoseconds since the epoch.
 */
export interface ExactTime {
  readonly disk: bigint;
  readonly exact: bigint;
}

export interface ExactTimes {
  readonly atime: ExactTime | undefined;
  readonly mtime: ExactTime | undefined;
}

const kinds: ReadonlyMap<number, Kind> = new Map<number, Kind>([
  [0o010000, 'fifo'],
  [0o020000, 'character'],
  [0o040000, 'directory'],
  [0o060000, 'block'],
  [0o100000, 'file'],
  [0o120000, 'symlink'],
  [0o140000, 'socket'],
]);

/** Unit of `blocks` in stat(2), in bytes. */
const sectorBytes = 512n;

export function kindOf(stat: BigIntStats): Kind {
  const kind = kinds.get(Number(stat.mode) & 0o170000);
  if (kind === undefined) throw new TreeError('IO', `mode ${stat.mode.toString(8)} is of no kind that NFS knows`);
  return kind;
}

export function attributesFrom(
  id: ObjectId,
  stat: BigIntStats,
  times: ExactTimes | undefined,
  acl?: ObjectAcl,
): Attributes {
  const kind = kindOf(stat);
  return {
    id,
    kind,
    mode: Number(stat.mode) & 0o7777,
    links: Number(stat.nlink),
    uid: Number(stat.uid),
    gid: Number(stat.gid),
    size: Number(stat.size),
    allocated: kind === 'file' ? allocatedOf(stat) : undefined,
    device: kind === 'block' || kind === 'character' ? deviceOf(stat.rdev) : undefined,
    atime: fromNanoseconds(exactTimeOf(stat.atimeNs, times?.atime)),
    mtime: fromNanoseconds(exactTimeOf(stat.mtimeNs, times?.mtime)),
    ctime: fromNanoseconds(stat.ctimeNs),
    acl,
  };
}

/** Returns the allocated bytes of a sparse file; otherwise undefined. */
export function allocatedOf({ blocks, size }: BigIntStats): number | undefined {
  const allocated = blocks * sectorBytes;
  return allocated < size ? Number(allocated) : undefined;
}

/** Returns the client's exact time in nanoseconds, unless the on-disk time has changed since. */
export function exactTimeOf(disk: bigint, time: ExactTime | undefined): bigint {
  return time !== undefined && time.disk === disk ? time.exact : disk;
}

/** Decodes a device number of Linux (64-bit dev_t, makedev(3)). */
function deviceOf(rdev: bigint): Device {
  const major = ((rdev >> 8n) & 0xfffn) | ((rdev >> 32n) & 0xfffff000n);
  const minor = (rdev & 0xffn) | ((rdev >> 12n) & 0xffffff00n);
  return { major: Number(major), minor: Number(minor) };
}

/** Repeats the NFS server's check, because names become server paths here. */
export function checkName(name: Name): void {
  if (name.length > nameMax) throw new TreeError('NAMETOOLONG');
  if (name === '' || name === '.' || name === '..' || name.includes('/') || name.includes('\0'))
    throw new TreeError('BADNAME');
}

/** EBUSY means a mount point or swap file; ELOOP, a symlink that may not be followed. */
const treeErrorByErrno: Readonly<Record<string, TreeErrorCode>> = {
  EACCES: 'ACCES',
  EAGAIN: 'AGAIN',
  EBUSY: 'ACCES',
  EDQUOT: 'DQUOT',
  EEXIST: 'EXIST',
  EFBIG: 'FBIG',
  EINVAL: 'INVAL',
  EISDIR: 'ISDIR',
  ELOOP: 'INVAL',
  EMLINK: 'MLINK',
  ENAMETOOLONG: 'NAMETOOLONG',
  ENOENT: 'NOENT',
  ENOSPC: 'NOSPC',
  ENOTDIR: 'NOTDIR',
  ENOTEMPTY: 'NOTEMPTY',
  ENOTSUP: 'NOTSUPP',
  EOVERFLOW: 'FBIG',
  EPERM: 'PERM',
  EROFS: 'ROFS',
  ESTALE: 'STALE',
  EXDEV: 'XDEV',
};

/** Converts a node:fs error to a `TreeError`. Other errors are returned unchanged. */
export function diskError(error: unknown): unknown {
  const code = systemCode(error);
  if (error instanceof TreeError || code === undefined || !/^E[A-Z0-9]+$/.test(code)) return error;
  return new TreeError(treeErrorByErrno[code] ?? 'IO', errorMessage(error), error);
}

/** Runs `act` and converts errors of node:fs to `TreeError`. */
export function withTreeErrors<Result>(act: () => Result): Result {
  try {
    return act();
  } catch (error) {
    throw diskError(error);
  }
}
