// The questions that the NFS server asks the farm: which tree may a client mount, and whose is a file handle?
import type { Ipv4 } from '../base/addresses.ts';
import type { Name, ObjectId, Tree } from '../tree/tree.ts';
import type { Access } from './access.ts';

/** A tree, and what its client may do there. */
export interface ServedTree {
  readonly tree: Tree;
  readonly access: Access;
  /** File system number that several views show to their clients together; see `Fsid`. */
  readonly joined?: number;
  /** Returns the view that is mounted on a name in a directory of this view. LOOKUP of that name gives the root of the mounted view. */
  readonly mountedOn?: (directory: ObjectId, name: Name) => ExportView | undefined;
}

export interface ExportView extends ServedTree {
  /** Number of the view in file handles, e.g. the node's id. 32 bits; must never change. */
  readonly owner: number;
  /** Path of the mounted directory inside the tree, `usr/share`; absent or empty for the tree's root. */
  readonly within?: string;
}

export interface NfsExports {
  /**
   * Returns the view that `client` gets by mounting `path`; undefined refuses the mount (ACCES). `port` is the client's source port. An implementation that
   * opens or creates something must check the port first, because any program of a client can send this call. May throw `TreeError` and `NotReady`.
   */
  readonly mount: (client: Ipv4, path: string, port: number) => ExportView | undefined;
  /** Returns the tree that a file handle belongs to; undefined if the view is gone or belongs to another client. May throw `NotReady`. */
  readonly view: (owner: number, generation: number, client: Ipv4) => ServedTree | undefined;
  /** The paths that `client` may mount, for `showmount -e`. */
  readonly paths: (client: Ipv4) => readonly string[];
}

/** Mounts and unmounts, reported to the part of the farm that shows the state of nodes. */
export type NfsEvent =
  | { readonly kind: 'mounted'; readonly client: Ipv4; readonly path: string; readonly owner: number }
  | { readonly kind: 'refused'; readonly client: Ipv4; readonly path: string; readonly reason: string }
  | { readonly kind: 'unmounted'; readonly client: Ipv4; readonly path: string };
