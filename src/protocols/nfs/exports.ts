// Callbacks through which the NFS server resolves mount paths and file handles to trees.
import type { Ipv4 } from '../../base/addresses.ts';
import type { Attributes, Eventually, Name, ObjectId, Tree } from '../../vfs/tree.ts';
import type { Caller } from '../rpc/program.ts';
import type { Access, User } from './access.ts';
import type { HandleFields } from './handles.ts';

/** Returns the identity with which a squashed caller may use an object; undefined if it may not use it at all. */
export type CallerCheck = (caller: User, object: Attributes) => User | undefined;

/** A tree with its export options. */
export interface ServedTree {
  readonly tree: Tree;
  readonly access: Access;
  /** Limits the identities that the client may claim. Attributes can always be read. */
  readonly checkCaller?: CallerCheck | undefined;
  /**
   * Throws `TreeError` if a change of the object would go to a directory that is hidden or was replaced. It is called
   * before the change, when it must not return a promise, and again before the reply.
   */
  readonly requireInPlace?: ((id: ObjectId, moment: 'before' | 'after') => Eventually<void>) | undefined;
  /** An fsid shared by several views; see `Fsid`. */
  readonly joined?: number;
  /** Returns the view mounted on a directory entry. LOOKUP crosses into its root. */
  readonly mountedOn?: (directory: ObjectId, name: Name) => ExportView | undefined;
}

export interface ExportView extends ServedTree {
  /** Identifies the view in file handles, e.g. by node id. 32 bits; must never change. */
  readonly owner: number;
  /** Path of the mounted directory inside the tree, `usr/share`; absent or empty for the tree's root. */
  readonly within?: string;
}

export interface NfsExports {
  /**
   * Returns the view for a mount, or undefined for ACCES. Check the source `port` before opening or creating anything,
   * since any client process can send this call. May throw `TreeError` and `NotReady`.
   */
  readonly mount: (client: Ipv4, path: string, port: number) => ExportView | undefined;
  /**
   * Returns the tree that a file handle belongs to; undefined if the view is gone or belongs to another client. May
   * throw `NotReady`.
   */
  readonly view: (owner: number, generation: number, client: Ipv4) => ServedTree | undefined;
  /** The paths that `client` may mount, for `showmount -e`. */
  readonly paths: (client: Ipv4) => readonly string[];
  /** Returns true if the caller must not change this object, because it has lost a lock. */
  readonly isFenced?: (caller: Caller, handle: HandleFields) => boolean;
  /** Returns true if it is not yet known whether the client has lost a lock in this view. */
  readonly delaysWrite?: (client: Ipv4, owner: number) => boolean;
}

/** Is told the work of each view, by its owner. */
export interface CallMeter {
  called(owner: number): void;
  wrote(owner: number, bytes: number): void;
  /** A change begins to wait for the disk. Returns the function that ends the wait. */
  beginFlush(owner: number): () => void;
}

/** Reported for node status tracking. */
export type NfsEvent =
  | { readonly kind: 'mounted'; readonly client: Ipv4; readonly path: string; readonly owner: number }
  | { readonly kind: 'refused'; readonly client: Ipv4; readonly path: string; readonly reason: string }
  | { readonly kind: 'unmounted'; readonly client: Ipv4; readonly path: string };
