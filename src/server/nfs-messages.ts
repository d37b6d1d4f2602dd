// The messages between `farm serve` and its NFS processes. NFS calls themselves go over other sockets.

import type { Ipv4 } from '../base/addresses.ts';
import type { DiskReport } from '../base/disk/disk-queue.ts';
import type { Fields, Level } from '../base/log.ts';
import type { Bottleneck } from '../config/disks/bottleneck.ts';
import type { Obstacle } from '../config/disks/obstacle.ts';
import type { Logins } from '../config/node-trust.ts';
import type { TreeOutcome, TreeRequest } from '../conflicts/end.ts';
import type { FarmChanges } from '../overlays/farm-changes.ts';
import type { Published } from '../overlays/live.ts';
import type { NfsEvent } from '../protocols/nfs/exports.ts';
import type { Mapping } from '../protocols/rpc/portmap/mappings.ts';

/** Bytes that were added to a user's files without NFS. */
export interface Charge {
  readonly uid: number;
  readonly bytes: number;
}

/** The serializable part of the live configuration. The NFS process derives the rest. */
export type Served = Pick<Published, 'farm' | 'overlay' | 'openmosixMap'>;

/** A new `Served`, for a process that has the one before. */
export interface PackedServed extends Pick<Served, 'openmosixMap'> {
  readonly changes: FarmChanges;
}

export type NfsWorkerRequest =
  /** Removes all files that this node has written. */
  | { readonly kind: 'wipe'; readonly node: string }
  | { readonly kind: 'change'; readonly request: TreeRequest }
  /** Freezes all private trees for a backup. This process writes the journals of `nodes`. */
  | { readonly kind: 'hold'; readonly nodes: readonly string[] }
  /** Replaces the logins that the trust policy checks callers against. */
  | { readonly kind: 'logins'; readonly logins: Logins }
  /** Adds to users' usage of a shared path. */
  | { readonly kind: 'charge'; readonly path: string; readonly charges: readonly Charge[] }
  /** Serves locks on this address, too. */
  | { readonly kind: 'locks'; readonly address: Ipv4 };

/** The lock servers on one address: their sockets, and their entries for the port mapper. */
export interface LockServerInfo {
  readonly sockets: readonly string[];
  readonly mappings: readonly Mapping[];
}

export type NfsWorkerAnswer = LockServerInfo | TreeOutcome | undefined;

export type ToProcess =
  | {
      readonly kind: 'start';
      /** Index of this process's listening socket in `relays`. The rest belong to the other NFS processes. */
      readonly index: number;
      readonly relays: readonly string[];
      readonly directory: string;
      readonly key: Uint8Array;
      readonly served: Served;
      readonly logins: Logins;
    }
  | { readonly kind: 'published'; readonly served: PackedServed }
  /** A client's connection. The socket is sent with the message. */
  | { readonly kind: 'connection' }
  /** A request; the reply carries the same number. */
  | { readonly kind: 'ask'; readonly number: number; readonly question: NfsWorkerRequest }
  /** Releases the locks that the client with this address holds. */
  | { readonly kind: 'release'; readonly address: Ipv4; readonly why: string }
  /** The reply to `ask-root`. */
  | { readonly kind: 'has-root'; readonly number: number; readonly hasRoot: boolean }
  /** Requests the load on the disks. */
  | { readonly kind: 'disks' }
  | { readonly kind: 'close' };

export type FromProcess =
  | { readonly kind: 'ready' }
  | { readonly kind: 'disks'; readonly reports: readonly DiskReport[]; readonly bottlenecks: readonly Bottleneck[] }
  /** Asks for a new rendering of the overlays. */
  | { readonly kind: 'render' }
  /** The node boots with an sshd that reads farm's file of keys. */
  | { readonly kind: 'key-reader'; readonly node: string }
  /** Asks whether the node that mounts an image has a root already; the reply carries the same number. */
  | { readonly kind: 'ask-root'; readonly number: number; readonly client: Ipv4 }
  /** Replaces the earlier list of this process. */
  | { readonly kind: 'obstacles'; readonly obstacles: readonly Obstacle[] }
  /** A reply; `error` is set on failure. */
  | {
      readonly kind: 'answer';
      readonly number: number;
      readonly answer: NfsWorkerAnswer;
      readonly error: string | undefined;
    }
  | { readonly kind: 'log'; readonly level: Level; readonly event: string; readonly fields: Fields }
  /** A node's boot has carried out a revert. */
  | { readonly kind: 'reverted'; readonly node: string }
  /** An NFS server event. `begins` is true for the kind of mount with which a boot begins. */
  | { readonly kind: 'observed'; readonly event: NfsEvent; readonly begins: boolean };
