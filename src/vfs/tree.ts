// `Tree` is the NFS server's VFS interface, modelled on RFC 1813. Implementations: private/layered-tree.ts (a node's
// root), disk/disk-tree.ts (a server directory), live-tree.ts (/hpc and /mfs).
import type { DiskQueue } from '../base/disk/disk-queue.ts';
import type { AclKind } from '../base/disk/system-calls.ts';

/**
 * An inode number: 1 to 2^32 - 1, for NFSv2 and 32-bit programs. Stable across renames, copy-up and restarts. Within a
 * generation and series, reused only when all ids are exhausted.
 */
export type ObjectId = number;

/** A path component as a byte string (latin1). Never empty, `.` or `..`; contains no `/` or NUL. */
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
  /** Bytes on disk; set only for sparse files. */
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
  /** The caller matches every user and group except root; see `agentGroup` in nfs/access.ts. */
  readonly isAnyone?: true;
}

/** The entries of an ACL, sorted by tag and id (linux/posix_acl.h). */
export type PosixAcl = readonly { readonly tag: number; readonly rights: number; readonly id: number }[];

/** New ACLs. An empty one removes that ACL, and an absent one leaves it. */
export type AclChange = Readonly<Partial<Record<AclKind, PosixAcl>>>;

/** An object's POSIX ACL, if any, read on demand. All methods throw `TreeError` if it is unreadable. */
export interface ObjectAcl {
  /** Returns whether a non-owner has all permission bits in `rights` (rwx, 0 to 7); undefined if there is no ACL. */
  permits(user: AclUser, rights: number): boolean | undefined;
  /** Returns the permission bits that the default ACL under which a new object was made denies to it. */
  withheld(): number;
  /** Without such an ACL, the access ACL has the three entries of the mode, and the default ACL has none. */
  read(kind: AclKind): PosixAcl;
}

/** Attributes to set, for SETATTR and new objects. An absent attribute stays as it is. */
export interface AttributeChange {
  readonly mode?: number;
  readonly uid?: number;
  readonly gid?: number;
  readonly size?: number;
  /** `now` uses the server's clock. */
  readonly atime?: Timestamp | 'now';
  readonly mtime?: Timestamp | 'now';
  /** Only for an existing object that has `acl`. They are set after the mode. */
  readonly acls?: AclChange;
}

/** Kind of a new object. Owner and mode are in the `AttributeChange` that is passed with it. */
export type NewObject =
  /** `awaitsMode`: a later change brings the mode, which `ObjectAcl.withheld` must then limit. */
  | { readonly kind: 'file'; readonly awaitsMode?: true }
  | { readonly kind: 'directory' }
  | { readonly kind: 'symlink'; readonly target: string }
  | { readonly kind: 'block' | 'character'; readonly device: Device }
  | { readonly kind: 'fifo' | 'socket' };

export interface DirectoryEntry {
  readonly name: Name;
  readonly id: ObjectId;
  /** READDIR resume position, stable while the directory changes. At least 3, since 1 and 2 are `.` and `..`. */
  readonly cookie: number;
}

/** Size of a tree and its free space, in bytes and in objects. */
export interface Space {
  readonly totalBytes: number;
  readonly freeBytes: number;
  readonly totalObjects: number;
  readonly freeObjects: number;
}

/** Named as in errno(3). `STALE`: the object no longer exists. `AGAIN`: it is leased, and nothing was changed. */
export type TreeErrorCode =
  | 'ACCES'
  | 'AGAIN'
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
  | 'NOTSUPP'
  | 'PERM'
  | 'ROFS'
  | 'STALE'
  | 'XDEV';

export class TreeError extends Error {
  readonly code: TreeErrorCode;

  constructor(code: TreeErrorCode, message: string = code, cause?: unknown) {
    // Skip the stack trace: it costs more than a LOOKUP, and a third of a boot's LOOKUPs fail with NOENT.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(message, cause === undefined ? undefined : { cause });
    Error.stackTraceLimit = stackTraceLimit;
    this.name = 'TreeError';
    this.code = code;
  }
}

/** Linux's NAME_MAX, in bytes. */
export const nameMax = 255;

export interface TreeUser {
  readonly uid: number;
  /** All groups of the user, the primary one first. */
  readonly gids: readonly number[];
}

/** A result that is a promise if it needs a disk. */
export type Eventually<Value> = Value | Promise<Value>;

/**
 * No method blocks on a disk within `whenReady` (src/vfs/README.md): it returns a promise, or fails with
 * `NotReady` before it has changed anything. The caller must not start a change while another change or a `read`
 * involves one of its objects (nfs/object-locks.ts).
 *
 * Permissions are checked by nfs/access.ts, not here. Methods throw `TreeError`, with STALE for an unknown id.
 */
export interface Tree {
  /** Returns a per-user view. Usually absent, since all users see the same files. */
  readonly forUser?: ((user: TreeUser) => Tree) | undefined;
  /** 32-bit value in file handles that distinguishes this tree from others, including its owner's earlier ones. */
  readonly generation: number;
  /** Returns an id's series for its file handle (number-series.ts). Defaults to 0. */
  seriesOf?(id: ObjectId): number;
  readonly root: ObjectId;
  /** The queue of the disk that stores changes. Absent in a tree without a disk. */
  readonly queue?: DiskQueue;
  attributes(id: ObjectId): Attributes;
  /** Throws NOENT or NOTDIR. */
  lookup(directory: ObjectId, name: Name): ObjectId;
  /** The root is its own parent. */
  parent(directory: ObjectId): ObjectId;
  /**
   * Yields entries after `cookie` in cookie order, without `.` and `..`. Cookies 0 and 2 start from the beginning. The
   * caller may stop early.
   */
  entries(directory: ObjectId, cookie: number): Iterable<DirectoryEntry>;
  /** Returns the target as a byte string. Throws INVAL for a non-symlink. */
  readlink(id: ObjectId): string;
  /** Returns the bytes read. Short reads occur only at end of file. */
  read(id: ObjectId, offset: number, target: Buffer): Eventually<number>;
  /** Returns a cached immutable file followed by three zeros, for zero-copy sending. If undefined, use `read`. */
  cached?(id: ObjectId): Buffer | undefined;
  /** Writes all of `bytes` at `offset`; the file grows if needed. The bytes are on disk only after `commit`. */
  write(id: ObjectId, offset: number, bytes: Buffer): Eventually<void>;
  /** Creates an object and returns its id. Throws EXIST if the name is taken. */
  create(directory: ObjectId, name: Name, object: NewObject, change: AttributeChange): Eventually<ObjectId>;
  change(id: ObjectId, change: AttributeChange): Eventually<void>;
  /** Creates a hard link. Throws ISDIR for a directory. */
  link(id: ObjectId, directory: ObjectId, name: Name): Eventually<void>;
  /** Like unlink(2). Throws ISDIR for a directory. */
  remove(directory: ObjectId, name: Name): Eventually<void>;
  /** Like rmdir(2). Throws NOTEMPTY or NOTDIR. */
  removeDirectory(directory: ObjectId, name: Name): Eventually<void>;
  /** Like rename(2): replaces an existing target, and does nothing if both names link to one object. */
  rename(from: ObjectId, name: Name, to: ObjectId, newName: Name): Eventually<void>;
  /** Returns the size and the free space. For a `uid` with a quota, they are those of the quota. */
  space(uid?: number): Space;
  /**
   * Resolves once the metadata changes so far are on disk: those of these objects, or else all. In a shared path with
   * `async`, `commit` and a call with `ids` resolve earlier.
   */
  stable(ids?: readonly ObjectId[]): Promise<void>;
  /**
   * Resolves once the file's id and data are on disk, except data that was written before `queue.losses` last grew.
   * Rejects with IO on failure.
   */
  commit(id: ObjectId): Promise<void>;
}
