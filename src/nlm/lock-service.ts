// Decides about all requests for locks in a farm, and restores locks after a restart of the server. C702 11.2 and 12.
import type { Ipv4 } from '../base/addresses.ts';
import { type Budget, fullBudget, spend } from '../base/budget.ts';
import { sentence } from '../base/errors.ts';
import { extentOf, rangeOf } from './byte-ranges.ts';
import type { Asker, Callback, LockDependencies } from './dependencies.ts';
import { Grace, graceTime } from './grace.ts';
import { callbackOf, Granting } from './granting.ts';
import type { LockLimits, LockRequest } from './lock.ts';
import { LockTable } from './lock-table.ts';
import type { Monitored } from './monitored.ts';
import type { Holder, LockArguments, NlmStatus, ShareArguments, TestArguments, WantedLock } from './nlm.ts';
import { Notifying } from './notifying.ts';
import { type ShareLimits, ShareTable } from './shares.ts';

/** Pause between two sweeps, in milliseconds. A client that has no locks in two sweeps is forgotten. */
const sweepInterval = 60_000;

const refusals = { stale: 'STALE_FH', denied: 'FAILED', 'read-only': 'ROFS' } as const;

export interface LockServiceOptions {
  readonly dependencies: LockDependencies;
  readonly monitored: Monitored;
  /** First cookie for calls to clients. It should be another one after a restart. */
  readonly firstCookie: number;
  /** Length of the grace period, in milliseconds. */
  readonly graceTime?: number | undefined;
  readonly limits?: LockLimits;
  readonly shareLimits?: ShareLimits;
}

export class LockService {
  private readonly dependencies: LockDependencies;
  private readonly monitored: Monitored;
  private readonly table: LockTable<Callback>;
  private readonly shares: ShareTable;
  private readonly granting: Granting;
  private readonly notifying: Notifying;
  private readonly grace: Grace;
  /** Clients that had no locks at the last sweep. */
  private idle: ReadonlySet<Ipv4> = new Set();
  /** Limits the log events about clients with too many locks. */
  private complaints: Budget;
  private readonly cancels = new Set<() => void>();

  /** Tells clients with locks that the server was restarted, and begins the grace period if there are any. */
  constructor({ dependencies, monitored, firstCookie, graceTime: wait = graceTime, limits, shareLimits }: LockServiceOptions) {
    this.dependencies = dependencies;
    this.monitored = monitored;
    this.table = new LockTable(limits);
    this.shares = new ShareTable(shareLimits);
    this.granting = new Granting(this.table, dependencies, firstCookie);
    this.complaints = fullBudget(dependencies.timers.now());
    this.notifying = new Notifying(dependencies, monitored.state, (client) => this.told(client));
    const clients = [...monitored.clients];
    const holders = clients.filter(({ holds }) => holds).map(({ client }) => client);
    this.grace = new Grace(holders);
    if (!this.grace.isOver) {
      dependencies.log('info', 'nlm.grace', { clients: holders.length, seconds: wait / 1000 });
      this.later(wait, () => this.endGrace());
    }
    for (const { client, server } of clients) this.notifying.notify(client, server);
    this.later(sweepInterval, () => this.sweep());
  }

  /** NSM state number of the server. */
  get state(): number {
    return this.monitored.state;
  }

  test(asker: Asker, { lock, exclusive }: TestArguments): { readonly status: NlmStatus; readonly holder?: Holder } {
    const wanted = this.wantedOf(asker, lock, exclusive, 0);
    if (typeof wanted === 'string') return { status: wanted };
    const permit = this.dependencies.questions.permit(lock.handle, asker, exclusive);
    if (permit !== 'yes') return { status: refusals[permit] };
    if (!this.grace.isOver) return { status: 'DENIED_GRACE_PERIOD' };
    const conflict = this.table.test(wanted);
    if (conflict === undefined) return { status: 'GRANTED' };
    const { svid, ownerHandle } = conflict;
    return { status: 'DENIED', holder: { exclusive: conflict.exclusive, svid, ownerHandle, ...extentOf(conflict) } };
  }

  /**
   * LOCK, or NM_LOCK if `monitored` is false: such a client frees its locks by FREE_ALL when it restarts. The answer to a client's first lock waits until
   * the client is recorded on disk, because it must be told after a crash of the server.
   */
  lock(asker: Asker, args: LockArguments, how: { readonly monitored: boolean; readonly asynchronous: boolean }): NlmStatus | Promise<NlmStatus> {
    const { lock, exclusive, block, reclaim, state } = args;
    const wanted = this.wantedOf(asker, lock, exclusive, state);
    if (typeof wanted === 'string') return wanted;
    const permit = this.dependencies.questions.permit(lock.handle, asker, exclusive);
    if (permit !== 'yes') return refusals[permit];
    const barred = this.grace.barred(asker.client, reclaim);
    if (barred !== undefined) return barred;
    const callback = block && !reclaim ? callbackOf(asker, lock, how.asynchronous) : undefined;
    const { outcome, grants } = this.table.lock(wanted, callback);
    this.granting.tell(grants);
    if (outcome === 'denied') return 'DENIED';
    if (outcome === 'full') return this.full(asker.client);
    const status = outcome === 'granted' ? 'GRANTED' : 'BLOCKED';
    const kept = how.monitored ? this.monitored.hold(asker.client, asker.server) : undefined;
    return kept === undefined ? status : this.whenKept(kept, wanted, status);
  }

  cancel(asker: Asker, { lock, exclusive }: TestArguments): NlmStatus {
    const wanted = this.wantedOf(asker, lock, exclusive, 0);
    if (typeof wanted === 'string') return wanted;
    if (!this.grace.isOver) return 'DENIED_GRACE_PERIOD';
    const { found, grants } = this.table.cancel(wanted);
    this.granting.tell(grants);
    // DENIED makes a Linux client send UNLOCK. That is right, because it has the lock if the answer that granted it was lost.
    return found ? 'GRANTED' : 'DENIED';
  }

  unlock(asker: Asker, lock: WantedLock): NlmStatus {
    const wanted = this.wantedOf(asker, lock, false, 0);
    if (typeof wanted === 'string') return wanted;
    if (!this.grace.isOver) return 'DENIED_GRACE_PERIOD';
    const { outcome, grants } = this.table.unlock(wanted);
    this.granting.tell(grants);
    return outcome === 'full' ? this.full(asker.client) : 'GRANTED';
  }

  share(asker: Asker, args: ShareArguments): NlmStatus {
    const { client } = asker;
    const file = this.fileOf(client, args.handle);
    if (file === undefined) return 'STALE_FH';
    const permit = this.dependencies.questions.permit(args.handle, asker, false);
    if (permit !== 'yes') return refusals[permit];
    if (!this.grace.isOver && !args.reclaim) return 'DENIED_GRACE_PERIOD';
    const outcome = this.shares.share({ file, client, ownerHandle: Buffer.from(args.ownerHandle), mode: args.mode, access: args.access });
    if (outcome === 'full') return this.full(client);
    return outcome === 'granted' ? 'GRANTED' : 'DENIED';
  }

  /** UNSHARE. Returns GRANTED also if there is no reservation (C702 11.2.9). */
  unshare({ client }: Asker, { handle, ownerHandle }: ShareArguments): NlmStatus {
    const file = this.fileOf(client, handle);
    if (file === undefined) return 'STALE_FH';
    if (!this.grace.isOver) return 'DENIED_GRACE_PERIOD';
    this.shares.unshare({ file, client, ownerHandle });
    return 'GRANTED';
  }

  /** GRANTED_RES: a client's asynchronous answer to GRANTED_MSG. */
  grantedResult(client: Ipv4, cookie: Buffer, status: NlmStatus): void {
    this.granting.result(client, cookie, status);
  }

  /** Frees the locks that a client had before it restarted. `state` is its new NSM state number. */
  restarted(client: Ipv4, state: number): void {
    this.release(client, 'it restarted', state);
  }

  /**
   * Frees all locks of a client that has none any more, because it boots or has left the farm. `why` is a clause for the log. Locks that it asked for in
   * the NSM state `except` stay.
   */
  release(client: Ipv4, why: string, except?: number): void {
    const shares = this.shares.free(client);
    const { freed, grants } = this.table.free(client, except);
    if (freed + shares > 0) this.dependencies.log('info', 'nlm.freed', { client, locks: freed, shares, why });
    this.notifying.stop(client);
    if (this.table.used(client).held === 0) this.forget(client);
    this.granting.tell(grants);
  }

  close(): void {
    for (const cancel of this.cancels) cancel();
    this.granting.close();
    this.notifying.close();
  }

  private wantedOf({ client, version, transport }: Asker, lock: WantedLock, exclusive: boolean, state: number): LockRequest | NlmStatus {
    const file = this.fileOf(client, lock.handle);
    if (file === undefined) return 'STALE_FH';
    const range = rangeOf(lock);
    if (range === undefined) return 'FBIG';
    const owner = { client, via: `${version === 4 ? 'wide' : 'narrow'}/${transport}`, svid: lock.svid };
    return { file, owner, exclusive, ownerHandle: Buffer.from(lock.ownerHandle), state, ...range };
  }

  private fileOf(client: Ipv4, handle: Buffer): string | undefined {
    const { admits, identify } = this.dependencies.questions;
    return admits(client) ? identify(handle, client) : undefined;
  }

  private async whenKept(kept: Promise<void>, wanted: LockRequest, status: NlmStatus): Promise<NlmStatus> {
    try {
      await kept;
      return status;
    } catch (error) {
      this.unkept(wanted.owner.client, error);
      const { grants } = status === 'BLOCKED' ? this.table.cancel(wanted) : this.table.unlock(wanted);
      this.granting.tell(grants);
      return 'DENIED_NOLOCKS';
    }
  }

  private full(client: Ipv4): NlmStatus {
    const { allowed, suppressed, next } = spend(this.complaints, this.dependencies.timers.now());
    this.complaints = next;
    if (allowed) this.dependencies.log('warn', 'nlm.full', { client, ...this.table.used(client), shares: this.shares.held(client), suppressed });
    return 'DENIED_NOLOCKS';
  }

  private told(client: Ipv4): void {
    if (!this.monitored.holds(client)) this.forget(client);
  }

  private endGrace(): void {
    const holders = this.grace.end();
    const others = holders.filter((client) => this.table.used(client).held === 0);
    this.dependencies.log('info', 'nlm.grace-over', { reclaimed: holders.length - others.length, others });
    for (const client of others) {
      if (this.notifying.isUnderWay(client)) this.write(client, () => this.monitored.lose(client));
      else this.forget(client);
    }
  }

  /** Forgets clients that had no locks in two sweeps. So a client that locks and unlocks all the time does not add entries to the journal. */
  private sweep(): void {
    const idle = [...this.monitored.clients].filter(({ client, holds }) => {
      const { held, waiting } = this.table.used(client);
      return holds && held + waiting === 0 && !this.grace.awaits(client);
    });
    for (const { client } of idle) if (this.idle.has(client)) this.forget(client);
    this.idle = new Set(idle.map(({ client }) => client));
    this.later(sweepInterval, () => this.sweep());
  }

  private forget(client: Ipv4): void {
    this.write(client, () => this.monitored.forget(client));
  }

  /** Runs `write` and logs its errors. If an entry is missing, a client gets an unnecessary notice after the next restart, which is harmless. */
  private write(client: Ipv4, write: () => void): void {
    try {
      write();
    } catch (error) {
      this.unkept(client, error);
    }
  }

  private unkept(client: Ipv4, error: unknown): void {
    this.dependencies.log('error', 'nlm.unkept', { client, error: sentence(error) });
  }

  private later(wait: number, run: () => void): void {
    const cancel = this.dependencies.timers.after(wait, () => {
      this.cancels.delete(cancel);
      run();
    });
    this.cancels.add(cancel);
  }
}
