// Handles all lock requests of a farm (C702 11.2).
//
// Locks are only in memory. The disk has just the clients that hold any (monitored.ts), and the locks that clients have
// lost (lost-locks.ts). This class checks each request, and then coordinates four parts:
//
//   LockTable       the held and the waiting byte ranges; a change returns the waiters that it has granted
//   GrantNotifier   calls those waiters back, until they accept or refuse
//   LockRevoker     keeps a lease for each holder, takes a silent one's locks, and fences its user
//   LockRecovery    after a restart, notifies the former holders and runs the grace period
//
// A new lock passes these checks in `tryLock`:
// 1. The caller may access the file.
// 2. The grace period is over, and the caller's user is not fenced.
// 3. If a conflicting lock's lease has expired, that lock is revoked. If the lease is in doubt, the client has to ask
//    again.
// 4. The table grants the lock, lets it wait, or denies it.
// 5. The reply to a client's first lock waits until the client is recorded on disk. If that fails, the lock is undone.
//
// A reclaim, by which a client asks for its lock again after the server's restart, skips steps 2 and 3, and never waits
// for a holder. It is granted only if no other client can have had the lock meanwhile.
//
// DENIED_GRACE_PERIOD also serves as "try again" outside the grace period, because clients repeat such a request, and
// the program keeps waiting. src/protocols/nlm/README.md gives the reasons for leases and fences.

import type { Ipv4 } from '../../base/addresses.ts';
import { errorMessage } from '../../base/errors.ts';
import { fullBudget, type LogBudget, spendToken } from '../../base/log-budget.ts';
import type { Caller } from '../rpc/program.ts';
import { extentOf, rangeOf } from './byte-ranges.ts';
import type { GrantCallback, LockDependencies, NlmCaller } from './dependencies.ts';
import { gracePeriodMs } from './grace.ts';
import { callbackOf, GrantNotifier } from './grant-notifier.ts';
import type { FileIdentity, LockLimits, LockRequest } from './lock.ts';
import { LockTable } from './lock-table.ts';
import type { Fence, LostLocks } from './lost-locks.ts';
import type { MonitoredClients } from './monitored.ts';
import type { Holder, LockArguments, NlmLock, NlmStatus, ShareArguments, TestArguments } from './nlm.ts';
import { LockRecovery } from './recovery.ts';
import { LockRevoker } from './revocation.ts';
import { type ShareLimits, ShareTable } from './shares.ts';

const refusals = { stale: 'STALE_FH', denied: 'FAILED', 'read-only': 'ROFS', unreadable: 'FAILED' } as const;

export interface LockServiceOptions {
  readonly dependencies: LockDependencies;
  readonly monitored: MonitoredClients;
  readonly lost: LostLocks;
  /** First callback cookie. Should differ after each restart. */
  readonly firstCookie: number;
  /** Shortest length of the grace period, in milliseconds. */
  readonly graceTime?: number | undefined;
  readonly limits?: LockLimits;
  readonly shareLimits?: ShareLimits;
}

interface LockProcedure {
  readonly monitored: boolean;
  readonly asynchronous: boolean;
}

export class LockService {
  private readonly dependencies: LockDependencies;
  private readonly monitored: MonitoredClients;
  private readonly table: LockTable<GrantCallback>;
  private readonly shares: ShareTable;
  private readonly grantNotifier: GrantNotifier;
  private readonly revoker: LockRevoker;
  private readonly recovery: LockRecovery;
  /** Rate limit for `nlm.full` warnings. */
  private limitLogBudget: LogBudget;

  /** Begins the recovery of the previous run's locks. */
  constructor({
    dependencies,
    monitored,
    lost,
    firstCookie,
    graceTime: wait = gracePeriodMs,
    limits,
    shareLimits,
  }: LockServiceOptions) {
    this.dependencies = dependencies;
    this.monitored = monitored;
    this.table = new LockTable(limits);
    this.shares = new ShareTable(shareLimits);
    this.grantNotifier = new GrantNotifier(this.table, dependencies, firstCookie);
    this.revoker = new LockRevoker(this.table, this.grantNotifier, lost, dependencies);
    this.limitLogBudget = fullBudget(dependencies.timers.now());
    this.recovery = new LockRecovery(this.table, monitored, dependencies, wait);
  }

  /** Starts the clock of the grace period, since reclaims can arrive now. */
  onListening(): void {
    this.recovery.grace.begin();
  }

  /** Takes note of a call that waits for a disk until `handled` resolves. */
  onWaitingCall(client: Ipv4, handled: Promise<void>): void {
    this.recovery.onWaitingCall(client, handled);
  }

  /** NSM state number of the server. */
  get state(): number {
    return this.monitored.state;
  }

  test(
    caller: NlmCaller,
    { lock, exclusive }: TestArguments,
  ): { readonly status: NlmStatus; readonly holder?: Holder } {
    const request = this.toLockRequest(caller, lock, exclusive, 0);
    if (typeof request === 'string') return { status: request };
    const permit = this.dependencies.callbacks.permit(lock.handle, caller, exclusive);
    if (permit !== 'yes') return { status: refusals[permit] };
    this.renew(caller.client);
    if (!this.recovery.grace.isOver || this.revoker.makeWayFor(request) === 'later')
      return { status: 'DENIED_GRACE_PERIOD' };
    const conflict = this.table.test(request);
    if (conflict === undefined) return { status: 'GRANTED' };
    const { svid, ownerHandle } = conflict;
    return { status: 'DENIED', holder: { exclusive: conflict.exclusive, svid, ownerHandle, ...extentOf(conflict) } };
  }

  /**
   * LOCK, or NM_LOCK if not `monitored` (such clients send FREE_ALL on restart). A client's first reply waits until the
   * client is recorded on disk, so it can be notified after a crash.
   */
  lock(caller: NlmCaller, args: LockArguments, how: LockProcedure): NlmStatus | Promise<NlmStatus> {
    const request = this.toLockRequest(caller, args.lock, args.exclusive, args.state);
    if (typeof request === 'string') return request;
    if (!args.reclaim) return this.tryLock(caller, request, args, how);
    this.recovery.onReclaim(caller.client);
    if (this.recovery.hasRebooted(caller.client)) return 'DENIED';
    if (this.revoker.isLost(request)) return 'DENIED_NOLOCKS';
    // Linux does not tell a program that its reclaim has failed, so its user is fenced.
    const conclude = (status: NlmStatus): NlmStatus | Promise<NlmStatus> =>
      status === 'GRANTED' || status === 'STALE_FH' ? status : this.revoker.reclaimFailed(request).then(() => status);
    const status = this.tryLock(caller, request, args, how);
    return status instanceof Promise ? status.then(conclude) : conclude(status);
  }

  cancel(caller: NlmCaller, { lock, exclusive }: TestArguments): NlmStatus {
    const request = this.toLockRequest(caller, lock, exclusive, 0);
    if (typeof request === 'string') return request;
    if (!this.recovery.grace.isOver) return 'DENIED_GRACE_PERIOD';
    const { found, grants } = this.table.cancel(request);
    this.grantNotifier.notify(grants);
    // DENIED makes a Linux client send UNLOCK, which covers a grant whose reply was lost.
    return found ? 'GRANTED' : 'DENIED';
  }

  unlock(caller: NlmCaller, lock: NlmLock): NlmStatus {
    const request = this.toLockRequest(caller, lock, false, 0);
    if (typeof request === 'string') return request;
    if (!this.recovery.grace.isOver) return 'DENIED_GRACE_PERIOD';
    this.renew(caller.client);
    this.revoker.unlocked(request);
    const { outcome, grants } = this.table.unlock(request);
    this.grantNotifier.notify(grants);
    return outcome === 'full' ? this.denyOverLimit(caller.client) : 'GRANTED';
  }

  share(caller: NlmCaller, args: ShareArguments): NlmStatus {
    const { client } = caller;
    const file = this.fileOf(client, args.handle);
    if (file === undefined) return 'STALE_FH';
    const permit = this.dependencies.callbacks.permit(args.handle, caller, false);
    if (permit !== 'yes') return refusals[permit];
    if (!this.recovery.grace.isOver && !args.reclaim) return 'DENIED_GRACE_PERIOD';
    const outcome = this.shares.share({
      file,
      client,
      ownerHandle: Buffer.from(args.ownerHandle),
      mode: args.mode,
      access: args.access,
    });
    if (outcome === 'full') return this.denyOverLimit(client);
    return outcome === 'granted' ? 'GRANTED' : 'DENIED';
  }

  /** Returns GRANTED even without a reservation (C702 11.2.9). */
  unshare({ client }: NlmCaller, { handle, ownerHandle }: ShareArguments): NlmStatus {
    const file = this.fileOf(client, handle);
    if (file === undefined) return 'STALE_FH';
    if (!this.recovery.grace.isOver) return 'DENIED_GRACE_PERIOD';
    this.shares.unshare({ file, client, ownerHandle });
    return 'GRANTED';
  }

  /** GRANTED_RES: a client's asynchronous answer to GRANTED_MSG. */
  grantedResult(client: Ipv4, cookie: Buffer, status: NlmStatus): void {
    this.grantNotifier.result(client, cookie, status);
  }

  /** Records that a client has made a call, of any protocol. */
  renew(client: Ipv4): void {
    this.revoker.leases.renew(client);
    this.recovery.onCall(client);
  }

  /** Returns true if the caller must not change or lock `file`, because it acts under a revoked lock. */
  isFenced(caller: Caller, file: FileIdentity): boolean {
    return this.revoker.isFenced(caller.client, uidOf(caller), file);
  }

  /** Returns true if the client's changes must wait until the server knows whether to fence them. */
  delaysWrite(client: Ipv4): boolean {
    return this.recovery.delaysWrite(client);
  }

  fences(): readonly Fence[] {
    return this.revoker.fences();
  }

  /** Frees the locks that a client had before it restarted. `state` is its new NSM state number. */
  restarted(client: Ipv4, state: number): void {
    this.release(client, 'it restarted', state);
  }

  /**
   * Frees the locks of a client that rebooted or left the farm, except those taken in NSM state `except`. `why` is
   * logged.
   */
  release(client: Ipv4, why: string, except?: number): void {
    const shares = this.shares.free(client);
    const { freed, grants } = this.table.free(client, except);
    if (freed + shares > 0) this.dependencies.log('info', 'nlm.freed', { client, locks: freed, shares, why });
    this.revoker.restarted(client, except);
    this.recovery.onReboot(client, except === undefined);
    this.grantNotifier.notify(grants);
  }

  close(): void {
    this.recovery.close();
    this.revoker.leases.close();
    this.grantNotifier.close();
  }

  private tryLock(
    caller: NlmCaller,
    request: LockRequest,
    { lock, block, reclaim }: LockArguments,
    how: LockProcedure,
  ): NlmStatus | Promise<NlmStatus> {
    const permit = this.dependencies.callbacks.permit(lock.handle, caller, request.exclusive);
    // A disk may come back. So a reclaim, which is not repeated, is granted, and a program that would wait keeps waiting.
    if (permit === 'unreadable' && !reclaim) return block ? 'DENIED_GRACE_PERIOD' : refusals[permit];
    if (permit !== 'yes' && permit !== 'unreadable') return refusals[permit];
    this.renew(caller.client);
    // A reclaim of a lock that its owner has is a repeated one, or was overtaken by a change of the lock's kind.
    const held = reclaim ? this.table.kindHeld(request) : undefined;
    if (reclaim && held === undefined && !this.recovery.mayReclaim(request)) return 'DENIED';
    const denial = reclaim ? undefined : this.newLockDenial(request);
    if (denial !== undefined) return denial;
    const callback = block && !reclaim ? callbackOf(caller, lock, how.asynchronous) : undefined;
    const { outcome, grants } = this.table.lock(
      held === 'exclusive' ? { ...request, exclusive: true } : request,
      callback,
    );
    this.grantNotifier.notify(grants);
    if (outcome === 'denied') return 'DENIED';
    if (outcome === 'full') return this.denyOverLimit(caller.client);
    this.recovery.onLock(request, reclaim);
    this.revoker.leases.begin(caller.client, caller.server);
    const status = outcome === 'granted' ? 'GRANTED' : 'BLOCKED';
    const persisted = how.monitored ? this.monitored.hold(caller.client, caller.server) : undefined;
    return persisted === undefined ? status : this.whenPersisted(persisted, request, status);
  }

  private newLockDenial(request: LockRequest): NlmStatus | undefined {
    if (!this.recovery.grace.isOver) return 'DENIED_GRACE_PERIOD';
    if (this.revoker.isFenced(request.owner.client, request.uid, request.file)) return 'DENIED_NOLOCKS';
    // Clients repeat a request that gets this status, so the program waits instead of failing.
    return this.revoker.makeWayFor(request) === 'later' ? 'DENIED_GRACE_PERIOD' : undefined;
  }

  private toLockRequest(caller: NlmCaller, lock: NlmLock, exclusive: boolean, state: number): LockRequest | NlmStatus {
    const { client, version, transport } = caller;
    const file = this.fileOf(client, lock.handle);
    if (file === undefined) return 'STALE_FH';
    const range = rangeOf(lock);
    if (range === undefined) return 'FBIG';
    const owner = { client, via: `${version === 4 ? 'wide' : 'narrow'}/${transport}`, svid: lock.svid };
    const ownerHandle = Buffer.from(lock.ownerHandle);
    return { file, owner, uid: uidOf(caller), exclusive, ownerHandle, state, ...range };
  }

  private fileOf(client: Ipv4, handle: Buffer): string | undefined {
    const { admits, identify } = this.dependencies.callbacks;
    return admits(client) ? identify(handle, client) : undefined;
  }

  private async whenPersisted(persisted: Promise<void>, request: LockRequest, status: NlmStatus): Promise<NlmStatus> {
    try {
      await persisted;
      return status;
    } catch (error) {
      this.dependencies.log('error', 'nlm.unkept', { client: request.owner.client, error: errorMessage(error) });
      const { grants } = status === 'BLOCKED' ? this.table.cancel(request) : this.table.unlock(request);
      this.grantNotifier.notify(grants);
      return 'DENIED_NOLOCKS';
    }
  }

  private denyOverLimit(client: Ipv4): NlmStatus {
    const { allowed, suppressed, next } = spendToken(this.limitLogBudget, this.dependencies.timers.now());
    this.limitLogBudget = next;
    if (allowed)
      this.dependencies.log('warn', 'nlm.full', {
        client,
        ...this.table.used(client),
        shares: this.shares.held(client),
        suppressed,
      });
    return 'DENIED_NOLOCKS';
  }
}

function uidOf({ credential }: Caller): number | undefined {
  return credential.flavor === 'unix' ? credential.uid : undefined;
}
