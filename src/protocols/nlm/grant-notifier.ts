// Sends GRANTED callbacks to blocked clients until they accept, refuse or time out (C702 11.2.5).
import type { Ipv4 } from '../../base/addresses.ts';
import { WireError } from '../../base/errors.ts';
import { writeTestArguments } from './arguments.ts';
import type { RemoteCall, RemoteReply } from './calls/remote-call.ts';
import type { GrantCallback, LockDependencies, NlmCaller } from './dependencies.ts';
import type { Grant } from './lock.ts';
import type { LockTable } from './lock-table.ts';
import { type NlmLock, type NlmStatus, nlmProcedures, nlmProgram } from './nlm.ts';
import { readStatusResult } from './results.ts';

/** An unreachable client retries its request anyway; Linux does so every 30 s. */
const retryDelaysMs = [1000, 2000, 5000, 10_000, 20_000, 20_000, 30_000] as const;
/** Used when the client is in its own grace period, as in lockd. */
const graceRetryDelayMs = 10_000;
/** How long to wait for GRANTED_RES after GRANTED_MSG. */
const resultTimeoutMs = 10_000;
/** As in Linux. Kernels of the 1990s accepted at most eight bytes. */
const cookieBytes = 4;

interface PendingGrant {
  readonly grant: Grant<GrantCallback>;
  readonly cookie: Buffer;
  attempts: number;
  /** If an earlier call arrived, DENIED can mean that the client already has the lock. */
  mayHaveArrived: boolean;
  cancel: (() => void) | undefined;
}

export class GrantNotifier {
  private readonly table: LockTable<GrantCallback>;
  private readonly dependencies: LockDependencies;
  private readonly pendingGrants = new Map<string, PendingGrant>();
  private cookies: number;

  /** `firstCookie` must differ between server runs, so that late replies do not match new calls. */
  constructor(table: LockTable<GrantCallback>, dependencies: LockDependencies, firstCookie: number) {
    this.table = table;
    this.dependencies = dependencies;
    this.cookies = firstCookie;
  }

  notify(grants: readonly Grant<GrantCallback>[]): void {
    for (const grant of grants) {
      this.cookies = (this.cookies + 1) >>> 0;
      const cookie = Buffer.alloc(cookieBytes);
      cookie.writeUInt32BE(this.cookies);
      const pending: PendingGrant = { grant, cookie, attempts: 0, mayHaveArrived: false, cancel: undefined };
      this.pendingGrants.set(cookie.toString('hex'), pending);
      void this.attempt(pending);
    }
  }

  /** Handles GRANTED_RES. */
  result(client: Ipv4, cookie: Buffer, status: NlmStatus): void {
    const pending = this.pendingGrants.get(cookie.toString('hex'));
    if (pending?.grant.waiter.owner.client === client)
      this.handleResult(pending, status, pending.attempts > 1 && pending.mayHaveArrived);
  }

  close(): void {
    for (const { cancel } of this.pendingGrants.values()) cancel?.();
    this.pendingGrants.clear();
  }

  private async attempt(pending: PendingGrant): Promise<void> {
    const { grant, attempts, mayHaveArrived } = pending;
    pending.cancel = undefined;
    if (!this.isStillPending(pending)) return;
    pending.attempts += 1;
    // Alternate GRANTED and GRANTED_MSG. The former is answered immediately, but HP's lock manager accepts only the
    // latter (lockd's svclock.c).
    const isMessage = grant.waiter.callback.asynchronous || attempts % 2 === 1;
    const reply = await this.dependencies.call(grantedCall(pending, isMessage));
    if (!this.isStillPending(pending)) return;
    pending.mayHaveArrived ||= reply.kind === 'answered' || reply.arrived;
    if (reply.kind === 'answered' && !isMessage) {
      const status = statusIn(reply);
      if (status !== undefined) {
        this.handleResult(pending, status, mayHaveArrived || reply.repeated);
        return;
      }
    }
    const reason = reply.kind === 'answered' ? 'no result' : reply.reason;
    const wait = retryDelaysMs[attempts];
    if (wait === undefined) this.giveUp(pending, reason);
    else this.scheduleRetry(pending, reply.kind === 'answered' ? Math.max(wait, resultTimeoutMs) : wait);
  }

  /** Also drops the entry if its grant is no longer pending. */
  private isStillPending(pending: PendingGrant): boolean {
    if (this.pendingGrants.get(pending.cookie.toString('hex')) !== pending) return false;
    if (this.table.isPending(pending.grant)) return true;
    this.end(pending);
    return false;
  }

  private scheduleRetry(pending: PendingGrant, wait: number): void {
    pending.cancel?.();
    pending.cancel = this.dependencies.timers.after(wait, () => void this.attempt(pending));
  }

  private end(pending: PendingGrant): void {
    pending.cancel?.();
    this.pendingGrants.delete(pending.cookie.toString('hex'));
  }

  private handleResult(pending: PendingGrant, status: NlmStatus, isRetransmission: boolean): void {
    const { grant } = pending;
    if (status === 'DENIED_GRACE_PERIOD') {
      this.scheduleRetry(pending, graceRetryDelayMs);
      return;
    }
    this.end(pending);
    // A client that accepted the first call denies the duplicate. If it does not hold the lock, it will send CANCEL or
    // UNLOCK.
    if (status === 'GRANTED' || isRetransmission) this.table.confirm(grant);
    else this.notify(this.table.withdraw(grant));
  }

  private giveUp(pending: PendingGrant, reason: string): void {
    const { grant, mayHaveArrived } = pending;
    const { client } = grant.waiter.owner;
    this.end(pending);
    this.dependencies.log('warn', 'nlm.unreachable', { client, reason, kept: mayHaveArrived });
    this.table.abandon(client);
    if (mayHaveArrived) this.table.confirm(grant);
    else this.notify(this.table.withdraw(grant));
  }
}

/** Tries TCP first, because a connection shows whether the call arrived. */
function grantedCall({ grant, cookie }: PendingGrant, isMessage: boolean): RemoteCall {
  const { callback, owner, exclusive, ownerHandle } = grant.waiter;
  const { server, version, handle, offset, length } = callback;
  const lock = { caller: server, handle, ownerHandle, svid: owner.svid, offset, length };
  return {
    from: server,
    to: owner.client,
    transports: ['tcp', 'udp'],
    repeatable: false,
    program: nlmProgram,
    version,
    procedure: isMessage ? nlmProcedures.GRANTED_MSG : nlmProcedures.GRANTED,
    args: (writer) => writeTestArguments(writer, version, { cookie, exclusive, lock }),
  };
}

/** Returns undefined for a malformed reply. */
function statusIn({ results }: Extract<RemoteReply, { readonly kind: 'answered' }>): NlmStatus | undefined {
  try {
    return readStatusResult(results).status;
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}

export function callbackOf({ server, version }: NlmCaller, lock: NlmLock, asynchronous: boolean): GrantCallback {
  return { server, version, handle: Buffer.from(lock.handle), offset: lock.offset, length: lock.length, asynchronous };
}
