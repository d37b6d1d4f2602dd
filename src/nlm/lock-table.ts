// The table of all locks: which owner has locked which bytes of a file, and which requests wait. C702 11.2, fcntl(2).

import type { Ipv4 } from '../base/addresses.ts';
import { type HeldRange, type LockKind, overlap } from './byte-ranges.ts';
import { HeldLocks } from './held-locks.ts';
import {
  type Conflict,
  defaultLockLimits,
  type FileIdentity,
  type Grant,
  type LockLimits,
  type LockOutcome,
  type LockOwner,
  type LockRequest,
  sameOwner,
  sameRequest,
  type Waiter,
} from './lock.ts';

interface FileLocks<Callback> {
  readonly locks: HeldLocks;
  /** Requests that wait, in the order in which they came. */
  waiting: Waiter<Callback>[];
  /** Locks that were granted after waiting, and whose clients have not confirmed them yet. */
  grants: Grant<Callback>[];
}

interface Usage {
  held: number;
  waiting: number;
}

/** Calls that can make room return the requests that are granted thereby; the caller must tell their clients. */
export class LockTable<Callback> {
  private readonly limits: LockLimits;
  private readonly files = new Map<FileIdentity, FileLocks<Callback>>();
  private readonly usage = new Map<Ipv4, Usage>();
  private held = 0;
  private waiting = 0;

  constructor(limits: LockLimits = defaultLockLimits) {
    this.limits = limits;
  }

  /** Returns the number of ranges that a client has locked, and of its requests that wait. */
  used(client: Ipv4): Readonly<Usage> {
    return this.usage.get(client) ?? { held: 0, waiting: 0 };
  }

  /** Returns the clients that have locks or wait for one. */
  clients(): Iterable<Ipv4> {
    return this.usage.keys();
  }

  /** Returns the lock of another owner that conflicts with a request; undefined if there is none. */
  test(wanted: LockRequest): Conflict | undefined {
    const file = this.files.get(wanted.file);
    return file === undefined ? undefined : file.locks.obstacle(wanted);
  }

  /** Locks a range. If that is impossible and there is a `callback`, the request waits. A repeated request replaces the one that waits or was just granted. */
  lock(wanted: LockRequest, callback?: Callback): { readonly outcome: LockOutcome; readonly grants: readonly Grant<Callback>[] } {
    const file = this.files.get(wanted.file) ?? { locks: new HeldLocks(), waiting: [], grants: [] };
    this.files.set(wanted.file, file);
    this.settleOverlapping(file, wanted);
    const outcome = this.tryLock(file, wanted, callback);
    // Waiting requests are checked here too, because an exclusive range may have become a shared one.
    const grants = outcome === 'granted' ? this.grantWaiting(file) : [];
    this.forgetIfEmpty(wanted.file, file);
    return { outcome, grants };
  }

  private tryLock(file: FileLocks<Callback>, wanted: LockRequest, callback: Callback | undefined): LockOutcome {
    const known = file.waiting.find((waiter) => sameRequest(waiter, wanted));
    if (file.locks.obstacle(wanted) !== undefined) {
      if (callback === undefined) {
        if (known !== undefined) this.dropWaiters(file, (waiter) => waiter === known);
        return 'denied';
      }
      const waiter = { ...wanted, callback };
      if (known !== undefined) file.waiting = file.waiting.map((other) => (other === known ? waiter : other));
      else {
        const { waiting } = this.used(wanted.owner.client);
        if (waiting >= this.limits.waitingPerClient || this.waiting >= this.limits.waitingInAll) return 'full';
        file.waiting.push(waiter);
        this.count(wanted.owner.client, { waiting: 1 });
      }
      return 'blocked';
    }
    if (!this.set(file, wanted, kindOf(wanted))) return 'full';
    if (known !== undefined) this.dropWaiters(file, (waiter) => waiter === known);
    return 'granted';
  }

  /** Unlocks a range. The outcome is `full` if that would split a range and so exceed the limit. */
  unlock(wanted: LockRequest): { readonly outcome: 'granted' | 'full'; readonly grants: readonly Grant<Callback>[] } {
    const file = this.files.get(wanted.file);
    if (file === undefined) return { outcome: 'granted', grants: [] };
    this.settleOverlapping(file, wanted);
    if (!this.set(file, wanted, undefined)) return { outcome: 'full', grants: [] };
    const grants = this.grantWaiting(file);
    this.forgetIfEmpty(wanted.file, file);
    return { outcome: 'granted', grants };
  }

  /** Cancels a request that waits, or whose grant is not confirmed yet. `found` is false if there is none. */
  cancel(wanted: LockRequest): { readonly found: boolean; readonly grants: readonly Grant<Callback>[] } {
    const file = this.files.get(wanted.file);
    if (file === undefined) return { found: false, grants: [] };
    const grant = file.grants.find(({ waiter }) => sameRequest(waiter, wanted));
    if (grant !== undefined) return { found: true, grants: this.withdraw(grant) };
    const found = this.dropWaiters(file, (waiter) => sameRequest(waiter, wanted)) > 0;
    this.forgetIfEmpty(wanted.file, file);
    return { found, grants: [] };
  }

  /** Returns true if the client has not confirmed the grant yet. */
  isPending(grant: Grant<Callback>): boolean {
    return this.files.get(grant.waiter.file)?.grants.includes(grant) ?? false;
  }

  /** Notes that the client has confirmed its lock. */
  settle(grant: Grant<Callback>): void {
    const file = this.files.get(grant.waiter.file);
    if (file !== undefined) file.grants = file.grants.filter((other) => other !== grant);
  }

  /** Takes back a grant that the client does not want any more, and restores the state before it. Does nothing if the grant is confirmed. */
  withdraw(grant: Grant<Callback>): readonly Grant<Callback>[] {
    const { waiter, before } = grant;
    const file = this.files.get(waiter.file);
    if (file === undefined || !file.grants.includes(grant)) return [];
    this.settle(grant);
    this.put(file, waiter, waiter, undefined);
    for (const part of before) this.put(file, waiter, part, kindOf(part));
    const grants = this.grantWaiting(file);
    this.forgetIfEmpty(waiter.file, file);
    return grants;
  }

  /** Drops all waiting requests of a client. */
  abandon(client: Ipv4): void {
    for (const [identity, file] of this.files) {
      this.dropWaiters(file, (waiter) => waiter.owner.client === client);
      this.forgetIfEmpty(identity, file);
    }
  }

  /** Frees all locks of a client and drops its requests, except those that it made in the NSM state `except`, which is its present one. */
  free(client: Ipv4, except?: number): { readonly freed: number; readonly grants: readonly Grant<Callback>[] } {
    const leaves = (one: { readonly owner: LockOwner; readonly state: number }) => one.owner.client === client && (one.state === 0 || one.state !== except);
    if (!this.usage.has(client)) return { freed: 0, grants: [] };
    const grants: Grant<Callback>[] = [];
    let freed = 0;
    for (const [identity, file] of this.files) {
      this.dropWaiters(file, leaves);
      file.grants = file.grants.filter(({ waiter }) => !leaves(waiter));
      const here = file.locks.free(leaves);
      if (here > 0) {
        this.count(client, { held: -here });
        freed += here;
        grants.push(...this.grantWaiting(file));
      }
      this.forgetIfEmpty(identity, file);
    }
    return { freed, grants };
  }

  /** Locks a range as `kind`, or clears it if that is undefined. Returns false if a limit forbids it. */
  private set(file: FileLocks<Callback>, wanted: LockRequest, kind: LockKind): boolean {
    const room = Math.min(this.limits.perClient - this.used(wanted.owner.client).held, this.limits.inAll - this.held);
    return this.put(file, wanted, wanted, kind, Math.max(0, room));
  }

  /** Locks or clears a range for the owner of `request`. Returns false if it would get more further ranges than `room`. */
  private put(file: FileLocks<Callback>, request: LockRequest, range: HeldRange, kind: LockKind, room?: number): boolean {
    const held = file.locks.set(request, range, kind, room);
    if (held !== undefined) this.count(request.owner.client, { held });
    return held !== undefined;
  }

  /** Confirms grants whose owner makes another request for the same bytes, because it must know then that it has the lock. */
  private settleOverlapping(file: FileLocks<Callback>, wanted: LockRequest): void {
    if (file.grants.length === 0) return;
    file.grants = file.grants.filter(({ waiter }) => !sameOwner(waiter.owner, wanted.owner) || !overlap(waiter, wanted));
  }

  /** Grants waiting requests that do not conflict any more. The limit for ranges is not checked, because waiting requests have a limit of their own. */
  private grantWaiting(file: FileLocks<Callback>): readonly Grant<Callback>[] {
    const granted: Grant<Callback>[] = [];
    for (const waiter of file.waiting) {
      if (file.locks.obstacle(waiter) !== undefined) continue;
      const before = file.locks.within(waiter);
      this.put(file, waiter, waiter, kindOf(waiter));
      granted.push({ waiter, before });
    }
    if (granted.length === 0) return granted;
    const waiters = new Set(granted.map(({ waiter }) => waiter));
    this.dropWaiters(file, (waiter) => waiters.has(waiter));
    file.grants.push(...granted);
    return granted;
  }

  private dropWaiters(file: FileLocks<Callback>, leaves: (waiter: Waiter<Callback>) => boolean): number {
    const gone = file.waiting.filter(leaves);
    if (gone.length === 0) return 0;
    file.waiting = file.waiting.filter((waiter) => !leaves(waiter));
    for (const { owner } of gone) this.count(owner.client, { waiting: -1 });
    return gone.length;
  }

  private count(client: Ipv4, { held = 0, waiting = 0 }: Partial<Usage>): void {
    const usage = this.usage.get(client) ?? { held: 0, waiting: 0 };
    usage.held += held;
    usage.waiting += waiting;
    this.held += held;
    this.waiting += waiting;
    if (usage.held === 0 && usage.waiting === 0) this.usage.delete(client);
    else this.usage.set(client, usage);
  }

  private forgetIfEmpty(identity: FileIdentity, file: FileLocks<Callback>): void {
    if (file.locks.isEmpty && file.waiting.length === 0) this.files.delete(identity);
  }
}

function kindOf({ exclusive }: HeldRange): LockKind {
  return exclusive ? 'exclusive' : 'shared';
}
