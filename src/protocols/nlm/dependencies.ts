// Dependencies of the lock service: access checks, timers, outgoing calls and the log.
import type { Ipv4 } from '../../base/addresses.ts';
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import type { Reachability } from '../../base/network/tcp-probe.ts';
import type { Caller } from '../rpc/program.ts';
import type { RemoteCall, RemoteReply } from './calls/remote-call.ts';
import type { FileIdentity } from './lock.ts';
import type { NlmVersion } from './nlm.ts';

export interface LockAccessChecks {
  /**
   * Returns true if the client may mount at least one export. Other clients receive no information and no callbacks.
   */
  readonly admits: (client: Ipv4) => boolean;
  /**
   * Resolves a handle, even of a removed file, which must still be unlockable; undefined if it was not issued to this
   * client. The identity must be the same for all clients, or their locks would not conflict.
   */
  readonly identify: (handle: Buffer, client: Ipv4) => FileIdentity | undefined;
  /**
   * Checks permission for a shared or exclusive lock. `stale`: the file is gone or not a regular file. `unreadable`: its
   * disk is missing or fails.
   */
  readonly permit: (
    handle: Buffer,
    caller: Caller,
    exclusive: boolean,
  ) => 'yes' | 'stale' | 'denied' | 'read-only' | 'unreadable';
}

/** Replaceable in tests. */
export interface Timers extends Clock {
  /** Schedules `run` and returns a cancel function. */
  after(milliseconds: number, run: () => void): () => void;
}

export interface LockDependencies {
  readonly callbacks: LockAccessChecks;
  readonly timers: Timers;
  readonly call: (call: RemoteCall) => Promise<RemoteReply>;
  readonly probe: (client: Ipv4, server: Ipv4) => Promise<Reachability>;
  readonly log: Log;
}

export interface NlmCaller extends Caller {
  /** The local address that received the call. */
  readonly server: Ipv4;
  readonly version: NlmVersion;
}

/** Data for the GRANTED callback. Clients match it by the handle and range of their request. */
export interface GrantCallback {
  readonly server: Ipv4;
  readonly version: NlmVersion;
  readonly handle: Buffer;
  readonly offset: bigint;
  readonly length: bigint;
  /** The request was a LOCK_MSG. */
  readonly asynchronous: boolean;
}
