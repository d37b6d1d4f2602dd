// Reads identity and attributes of an object from statx(2), and converts errors of the file system. For disk trees.
import type { BigIntStats } from 'node:fs';
import { sentence, systemCode } from '../../base/errors.ts';
import { fromNanoseconds } from '../timestamp.ts';
import { type Attributes, type Device, type Kind, type Name, nameMax, type ObjectAcl, type ObjectId, TreeError, type TreeErrorCode } from '../tree.ts';

/** Inode number and time of creation. Inode numbers are used again, but not with the same time (docs/decisions/disk-tree.md). */
export type Identity = string;

export function identityOf(stat: BigIntStats): Identity {
  return `${stat.ino}.${stat.birthtimeNs}`;
}

/** Returns the identity that an object of an overlay file system had in a lower layer without times of creation, such as a squashfs. */
export function lowerIdentityOf(stat: BigIntStats): Identity {
  return `${stat.ino}.0`;
}

export function inodeIn(identity: Identity): string {
  return identity.slice(0, identity.indexOf('.'));
}

/** Returns true if another tree is mounted on a name in a directory. */
export type Mounted = (directory: Identity, name: Name) => boolean;

/** A time that a client has set, and the time that the disk stored, because Node sets times in whole microseconds. Both in nanoseconds since the epoch. */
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

export function attributesFrom(id: ObjectId, stat: BigIntStats, times: ExactTimes | undefined, acl?: ObjectAcl): Attributes {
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
    atime: fromNanoseconds(exactly(stat.atimeNs, times?.atime)),
    mtime: fromNanoseconds(exactly(stat.mtimeNs, times?.mtime)),
    ctime: fromNanoseconds(stat.ctimeNs),
    acl,
  };
}

/** Returns the bytes on disk if holes make them less than the size; otherwise undefined. */
export function allocatedOf({ blocks, size }: BigIntStats): number | undefined {
  const allocated = blocks * sectorBytes;
  return allocated < size ? Number(allocated) : undefined;
}

/** Returns the time to show to clients, in nanoseconds: the exact one that a client has set, if the disk still has the time that belongs to it. */
export function exactly(disk: bigint, time: ExactTime | undefined): bigint {
  return time !== undefined && time.disk === disk ? time.exact : disk;
}

/** Decodes a device number of Linux (64-bit dev_t, makedev(3)). */
function deviceOf(rdev: bigint): Device {
  const major = ((rdev >> 8n) & 0xfffn) | ((rdev >> 32n) & 0xfffff000n);
  const minor = (rdev & 0xffn) | ((rdev >> 12n) & 0xffffff00n);
  return { major: Number(major), minor: Number(minor) };
}

/** Checks a name again, although the NFS server has done so, because names become paths of the server here. */
export function checkName(name: Name): void {
  if (name.length > nameMax) throw new TreeError('NAMETOOLONG');
  if (name === '' || name === '.' || name === '..' || name.includes('/') || name.includes('\0')) throw new TreeError('BADNAME');
}

/** Errors of a tree by system error. EBUSY stands for a mount point or a swap file, ELOOP for a symlink that may not be followed. */
const codes: Readonly<Record<string, TreeErrorCode>> = {
  EACCES: 'ACCES',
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
  EOVERFLOW: 'FBIG',
  EPERM: 'PERM',
  EROFS: 'ROFS',
  ESTALE: 'STALE',
  EXDEV: 'XDEV',
};

/** Converts an error of node:fs to a `TreeError`. Other exceptions are faults of the program and are returned unchanged. */
export function diskError(error: unknown): unknown {
  const code = systemCode(error);
  if (error instanceof TreeError || code === undefined || !/^E[A-Z0-9]+$/.test(code)) return error;
  return new TreeError(codes[code] ?? 'IO', sentence(error), error);
}

/** Runs `act` and converts errors of node:fs to `TreeError`. */
export function onDisk<Result>(act: () => Result): Result {
  try {
    return act();
  } catch (error) {
    throw diskError(error);
  }
}
