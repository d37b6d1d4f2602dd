// The table of held and blocked byte-range locks (C702 11.2, fcntl(2)).

import type { Ipv4 } from '../../base/addresses.ts';
import { type HeldRange, type LockKind, overlap, sameRange } from './byte-ranges.ts';
import { HeldLocks } from './held-locks.ts';
import {
  type Conflict,
  defaultLockLimits,
  type FileIdentity,
  type Grant,
  type LockLimits,
  type LockOutcome,
  type LockRequest,
  sameOwner,
  sameRequest,
  type Waiter,
} from './lock.ts';

interface FileLocks<Callback> {
  readonly locks: HeldLocks;
  /** Blocked requests in arrival order. */
  waiting: Waiter<Callback>[];
  /** Grants of blocked requests that their clients have not confirmed yet. */
  grants: Grant<Callback>[];
}

interface Usage {
  held: number;
  waiting: number;
}

/** Methods that can unblock requests return the new grants; the caller must notify their clients. */
export class LockTable<Callback> {
  private readonly limits: LockLimits;
  private readonly files = new Map<FileIdentity, FileLocks<Callback>>();
  private readonly usage = new Map<Ipv4, Usage>();
  private heldCount = 0;
  private waiting = 0;

  constructor(limits: LockLimits = defaultLockLimits) {
    this.limits = limits;
  }

  /** Returns a client's counts of held ranges and blocked requests. */
  used(client: Ipv4): Readonly<Usage> {
    return this.usage.get(client) ?? { held: 0, waiting: 0 };
  }

  /** Returns the clients that have locks or wait for one. */
  clients(): Iterable<Ipv4> {
    return this.usage.keys();
  }

  /** Returns another owner's conflicting lock, if any. */
  test(request: LockRequest): Conflict | undefined {
    const file = this.files.get(request.file);
    return file === undefined ? undefined : file.locks.findConflict(request);
  }

  /** Returns the latest request of an owner whose lock conflicts, if any. */
  holderOf(request: LockRequest): LockRequest | undefined {
    return this.files.get(request.file)?.locks.findHolder(request);
  }

  /** Returns the kind of lock that the owner has on the whole range, if any. */
  kindHeld(request: LockRequest): LockKind {
    const [part] = this.files.get(request.file)?.locks.within(request) ?? [];
    return part !== undefined && sameRange(part, request) ? kindOf(part) : undefined;
  }

  /** Returns the locked ranges of matching owners. */
  held(matches: (lock: LockRequest) => boolean): readonly LockRequest[] {
    return [...this.files.values()].flatMap(({ locks }) => locks.list(matches));
  }

  waiters(): readonly LockRequest[] {
    return [...this.files.values()].flatMap(({ waiting }) => waiting);
  }

  hasPendingGrant(client: Ipv4): boolean {
    return this.files.values().some(({ grants }) => grants.some(({ waiter }) => waiter.owner.client === client));
  }

  /**
   * Locks a range, or blocks on conflict if `callback` is given. A retransmission replaces the blocked or just-granted
   * request.
   */
  lock(
    request: LockRequest,
    callback?: Callback,
  ): { readonly outcome: LockOutcome; readonly grants: readonly Grant<Callback>[] } {
    const file = this.files.getOrInsertComputed(request.file, () => ({
      locks: new HeldLocks(),
      waiting: [],
      grants: [],
    }));
    this.confirmOverlapping(file, request);
    const outcome = this.tryLock(file, request, callback);
    // A downgrade from exclusive to shared may unblock waiters.
    const grants = outcome === 'granted' ? this.grantWaiting(file) : [];
    this.forgetIfEmpty(request.file, file);
    return { outcome, grants };
  }

  private tryLock(file: FileLocks<Callback>, request: LockRequest, callback: Callback | undefined): LockOutcome {
    const known = file.waiting.find((waiter) => sameRequest(waiter, request));
    if (file.locks.findConflict(request) !== undefined) {
      if (callback === undefined) {
        if (known !== undefined) this.dropWaiters(file, (waiter) => waiter === known);
        return 'denied';
      }
      const waiter = { ...request, callback };
      if (known !== undefined) file.waiting = file.waiting.map((other) => (other === known ? waiter : other));
      else {
        const { waiting } = this.used(request.owner.client);
        if (waiting >= this.limits.waitingPerClient || this.waiting >= this.limits.waitingInAll) return 'full';
        file.waiting.push(waiter);
        this.count(request.owner.client, { waiting: 1 });
      }
      return 'blocked';
    }
    if (!this.set(file, request, kindOf(request))) return 'full';
    if (known !== undefined) this.dropWaiters(file, (waiter) => waiter === known);
    return 'granted';
  }

  /** Unlocks a range. The outcome is `full` if that would split a range and so exceed the limit. */
  unlock(request: LockRequest): { readonly outcome: 'granted' | 'full'; readonly grants: readonly Grant<Callback>[] } {
    const file = this.files.get(request.file);
    if (file === undefined) return { outcome: 'granted', grants: [] };
    this.confirmOverlapping(file, request);
    if (!this.set(file, request, undefined)) return { outcome: 'full', grants: [] };
    const grants = this.grantWaiting(file);
    this.forgetIfEmpty(request.file, file);
    return { outcome: 'granted', grants };
  }

  /** Cancels a blocked request or an unconfirmed grant. */
  cancel(request: LockRequest): { readonly found: boolean; readonly grants: readonly Grant<Callback>[] } {
    const file = this.files.get(request.file);
    if (file === undefined) return { found: false, grants: [] };
    const grant = file.grants.find(({ waiter }) => sameRequest(waiter, request));
    if (grant !== undefined) return { found: true, grants: this.withdraw(grant) };
    const found = this.dropWaiters(file, (waiter) => sameRequest(waiter, request)) > 0;
    this.forgetIfEmpty(request.file, file);
    return { found, grants: [] };
  }

  /** Returns true if the client has not confirmed the grant yet. */
  isPending(grant: Grant<Callback>): boolean {
    return this.files.get(grant.waiter.file)?.grants.includes(grant) ?? false;
  }

  confirm(grant: Grant<Callback>): void {
    const file = this.files.get(grant.waiter.file);
    if (file !== undefined) file.grants = file.grants.filter((other) => other !== grant);
  }

  /** Rolls back an unconfirmed grant that the client no longer wants. */
  withdraw(grant: Grant<Callback>): readonly Grant<Callback>[] {
    const { waiter, before } = grant;
    const file = this.files.get(waiter.file);
    if (file === undefined || !file.grants.includes(grant)) return [];
    this.confirm(grant);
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

  /** Frees a client's locks and blocked requests, except those from its current NSM state `except`. */
  free(client: Ipv4, except?: number): { readonly freed: number; readonly grants: readonly Grant<Callback>[] } {
    return this.freeMatching(client, ({ state }) => state === 0 || state !== except);
  }

  /** Frees those of a client's locks and blocked requests that match. */
  freeMatching(
    client: Ipv4,
    matches: (lock: LockRequest) => boolean,
  ): { readonly freed: number; readonly grants: readonly Grant<Callback>[] } {
    const shouldRemove = (one: LockRequest) => one.owner.client === client && matches(one);
    if (!this.usage.has(client)) return { freed: 0, grants: [] };
    const grants: Grant<Callback>[] = [];
    let freed = 0;
    for (const [identity, file] of this.files) {
      this.dropWaiters(file, shouldRemove);
      file.grants = file.grants.filter(({ waiter }) => !shouldRemove(waiter));
      const here = file.locks.free(shouldRemove);
      if (here > 0) {
        this.count(client, { held: -here });
        freed += here;
        grants.push(...this.grantWaiting(file));
      }
      this.forgetIfEmpty(identity, file);
    }
    return { freed, grants };
  }

  /** Locks a range as `kind`, or unlocks it if `kind` is undefined. Returns false if a limit would be exceeded. */
  private set(file: FileLocks<Callback>, request: LockRequest, kind: LockKind): boolean {
    const maxAdded = Math.min(
      this.limits.perClient - this.used(request.owner.client).held,
      this.limits.inAll - this.heldCount,
    );
    return this.put(file, request, request, kind, Math.max(0, maxAdded));
  }

  /** Locks or unlocks a range. Returns false if that would add more than `maxAdded` ranges. */
  private put(
    file: FileLocks<Callback>,
    request: LockRequest,
    range: HeldRange,
    kind: LockKind,
    maxAdded?: number,
  ): boolean {
    const held = file.locks.set(request, range, kind, maxAdded);
    if (held !== undefined) this.count(request.owner.client, { held });
    return held !== undefined;
  }

  /** A new request from the owner for the same bytes implicitly confirms a grant. */
  private confirmOverlapping(file: FileLocks<Callback>, request: LockRequest): void {
    if (file.grants.length === 0) return;
    file.grants = file.grants.filter(
      ({ waiter }) => !sameOwner(waiter.owner, request.owner) || !overlap(waiter, request),
    );
  }

  /** Skips the range limit, because blocked requests have their own. */
  private grantWaiting(file: FileLocks<Callback>): readonly Grant<Callback>[] {
    const granted: Grant<Callback>[] = [];
    for (const waiter of file.waiting) {
      if (file.locks.findConflict(waiter) !== undefined) continue;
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

  private dropWaiters(file: FileLocks<Callback>, shouldRemove: (waiter: Waiter<Callback>) => boolean): number {
    const gone = file.waiting.filter(shouldRemove);
    if (gone.length === 0) return 0;
    file.waiting = file.waiting.filter((waiter) => !shouldRemove(waiter));
    for (const { owner } of gone) this.count(owner.client, { waiting: -1 });
    return gone.length;
  }

  private count(client: Ipv4, { held = 0, waiting = 0 }: Partial<Usage>): void {
    const usage = this.usage.get(client) ?? { held: 0, waiting: 0 };
    usage.held += held;
    usage.waiting += waiting;
    this.heldCount += held;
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
