// The interface `Tree`: a file system as the NFS server asks for it, after the model of RFC 1813.
// Implementations: private/layered-tree.ts (a node's root), disk/disk-tree.ts (a directory of the server) and live-tree.ts (/hpc and /mfs).

/**
 * Number of an object within one tree, from 1 to 2^32 - 1, because NFSv2 and 32-bit programs have no room for more. It survives renames, copy-on-write and
 * restarts. Another object of the same generation and series gets it only after all other numbers were given.
 */
export type ObjectId = number;

/** A component of a path. Each character is one byte (latin1), so that any bytes survive. Never empty, `.` or `..`; contains no `/` or NUL. */
export type Name = string;

export type Kind = 'file' | 'directory' | 'symlink' | 'block' | 'character' | 'fifo' | 'socket';

/** A file time: seconds since the epoch, which may be negative, and 0 to 999,999,999 nanoseconds. */
export interface Timestamp {
  readonly seconds: number;
  readonly nanoseconds: number;
}

export interface Device {
  readonly major: number;
  readonly minor: number;
}

export interface Attributes {
  readonly id: ObjectId;
  readonly kind: Kind;
  /** Permission, set-id and sticky bits: 0 to 0o7777. */
  readonly mode: number;
  readonly links: number;
  readonly uid: number;
  readonly gid: number;
  /** Size in bytes; for a symlink, the length of its target. */
  readonly size: number;
  /** Bytes on disk. Present only if holes make this less than the size rounded up to blocks. */
  readonly allocated?: number | undefined;
  readonly device: Device | undefined;
  readonly atime: Timestamp;
  readonly mtime: Timestamp;
  readonly ctime: Timestamp;
  /** Absent in trees without ACLs. */
  readonly acl?: ObjectAcl | undefined;
}

export interface AclUser {
  readonly uid: number;
  readonly gid: number;
  readonly gids: readonly number[];
  /** The caller counts as every user and every group but root's: see `agentGroup` in nfs/access.ts. */
  readonly isAnyone?: true;
}

/** The POSIX ACL that an object may have, read on demand. Both calls throw `TreeError` if it cannot be read. */
export interface ObjectAcl {
  /** Returns whether a user other than the owner has all `rights` (rwx, 0 to 7); undefined if there is no ACL. */
  permits(user: AclUser, rights: number): boolean | undefined;
  /** Returns the permission bits that the default ACL of a file's directory withholds from new files. */
  withheld(): number;
}

/** Attributes to set, for SETATTR and new objects. An absent attribute stays as it is. */
export interface AttributeChange {
  readonly mode?: number;
  readonly uid?: number;
  readonly gid?: number;
  readonly size?: number;
  /** New time of the last access; `now` takes the server's clock. */
  readonly atime?: Timestamp | 'now';
  readonly mtime?: Timestamp | 'now';
}

/** Kind of a new object. Owner and mode are in the `AttributeChange` that is passed with it. */
export type NewObject =
  | { readonly kind: 'file' }
  | { readonly kind: 'directory' }
  | { readonly kind: 'symlink'; readonly target: string }
  | { readonly kind: 'block' | 'character'; readonly device: Device }
  | { readonly kind: 'fifo' | 'socket' };

export interface DirectoryEntry {
  readonly name: Name;
  readonly id: ObjectId;
  /**
   * Position in the directory, from which a listing goes on after this entry. At least 3, because 1 and 2 are `.` and `..`; stays valid while the directory
   * changes.
   */
  readonly cookie: number;
}

/** Size of a tree and its free space, in bytes and in objects. */
export interface Space {
  readonly totalBytes: number;
  readonly freeBytes: number;
  readonly totalObjects: number;
  readonly freeObjects: number;
}

/** Reason for which a tree refuses a call, named as in errno(3). `STALE`: the object does not exist any more. */
export type TreeErrorCode =
  | 'ACCES'
  | 'BADNAME'
  | 'DQUOT'
  | 'EXIST'
  | 'FBIG'
  | 'INVAL'
  | 'IO'
  | 'ISDIR'
  | 'MLINK'
  | 'NAMETOOLONG'
  | 'NOENT'
  | 'NOSPC'
  | 'NOTDIR'
  | 'NOTEMPTY'
  | 'PERM'
  | 'ROFS'
  | 'STALE'
  | 'XDEV';

export class TreeError extends Error {
  readonly code: TreeErrorCode;

  constructor(code: TreeErrorCode, message: string = code, cause?: unknown) {
    // No stack trace is made, because it would cost more than a LOOKUP, and every third LOOKUP of a boot ends with NOENT.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(message, cause === undefined ? undefined : { cause });
    Error.stackTraceLimit = stackTraceLimit;
    this.name = 'TreeError';
    this.code = code;
  }
}

/** Longest name, in bytes, as on every Linux file system. */
export const nameMax = 255;

export interface TreeUser {
  readonly uid: number;
  /** All groups of the user, the primary one first. */
  readonly gids: readonly number[];
}

/**
 * All calls but `stable` and `commit` are synchronous, so none can interrupt another and no locks are needed (docs/decisions/nfs-speed.md). A tree does not
 * check permissions; the NFS server does (nfs/access.ts). All calls throw `TreeError`: STALE for the id of an object that does not exist.
 */
export interface Tree {
  /** Returns the tree as this user sees it. Absent if names mean the same for all users, which is usual. */
  readonly forUser?: ((user: TreeUser) => Tree) | undefined;
  /** Number of 32 bits in file handles that tells this tree from others, also from earlier ones of the same owner. */
  readonly generation: number;
  /** Returns the series of an object's number, for its file handle (number-series.ts). If absent, all numbers are of series 0. */
  seriesOf?(id: ObjectId): number;
  readonly root: ObjectId;
  attributes(id: ObjectId): Attributes;
  /** Returns the object that has this name in a directory. Throws NOENT if there is none, NOTDIR if `directory` is not a directory. */
  lookup(directory: ObjectId, name: Name): ObjectId;
  /** Returns the directory that contains `directory`; for the root, the root itself. */
  parent(directory: ObjectId): ObjectId;
  /** Yields the entries after `cookie` in the order of their cookies, without `.` and `..`; 0 and 2 begin at the start. The caller stops when it has enough. */
  entries(directory: ObjectId, cookie: number): Iterable<DirectoryEntry>;
  /** Returns the target of a symlink, one character a byte. Throws INVAL for other objects. */
  readlink(id: ObjectId): string;
  /** Fills `target` with the bytes at `offset` and returns their number, which is less than `target.length` only at the end of the file. */
  read(id: ObjectId, offset: number, target: Buffer): number;
  /**
   * Returns the whole content of a file that never changes, followed by three zeros, if it is in memory. It can be sent without copying. Undefined for
   * other objects, which `read` reads. Absent in trees without such a cache.
   */
  cached?(id: ObjectId): Buffer | undefined;
  /**
   * Prepares a file for `write`, and for a `change` of its size, if that takes long. Settles when the file is ready; undefined if it is ready already. Without
   * this call, `write` does the work itself while all other calls wait.
   */
  ready?(id: ObjectId): Promise<void> | undefined;
  /** Writes all of `bytes` at `offset`; the file grows if needed. The bytes are on disk only after `commit`. */
  write(id: ObjectId, offset: number, bytes: Buffer): void;
  /** Creates an object and returns its id. Throws EXIST if the name is taken. */
  create(directory: ObjectId, name: Name, object: NewObject, change: AttributeChange): ObjectId;
  change(id: ObjectId, change: AttributeChange): void;
  /** Gives an object a further name (hard link). Throws ISDIR for a directory. */
  link(id: ObjectId, directory: ObjectId, name: Name): void;
  /** Removes a name. Throws ISDIR for the name of a directory. */
  remove(directory: ObjectId, name: Name): void;
  /** Removes an empty directory. Throws NOTEMPTY if it is not empty, NOTDIR for other objects. */
  removeDirectory(directory: ObjectId, name: Name): void;
  /** Renames as rename(2) does: replaces an existing object of the same kind, and does nothing if both names belong to one object. */
  rename(from: ObjectId, name: Name, to: ObjectId, newName: Name): void;
  space(): Space;
  /** Settles when all changes of names and attributes made so far are on disk. */
  stable(): Promise<void>;
  /** Settles when all bytes written to the file so far are on disk; rejects with IO if that failed. */
  commit(id: ObjectId): Promise<void>;
}
