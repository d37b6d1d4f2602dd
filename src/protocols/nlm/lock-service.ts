// Handles all lock requests of a farm, and lock recovery after a server restart (C702 11.2, 12).
import type { Ipv4 } from '../../base/addresses.ts';
import { errorMessage } from '../../base/errors.ts';
import { fullBudget, type LogBudget, spendToken } from '../../base/log-budget.ts';
import type { Caller } from '../rpc/program.ts';
import { extentOf, rangeOf } from './byte-ranges.ts';
import type { GrantCallback, LockDependencies, NlmCaller } from './dependencies.ts';
import { GracePeriod, gracePeriodMs, ReclaimableLocks } from './grace.ts';
import { callbackOf, GrantNotifier } from './grant-notifier.ts';
import type { FileIdentity, LockLimits, LockRequest } from './lock.ts';
import { LockTable } from './lock-table.ts';
import type { LostLocks } from './lost-locks.ts';
import type { MonitoredClients } from './monitored.ts';
import type { Holder, LockArguments, NlmLock, NlmStatus, ShareArguments, TestArguments } from './nlm.ts';
import { RestartNotifier } from './restart-notifier.ts';
import { LockRevoker } from './revocation.ts';
import { type ShareLimits, ShareTable } from './shares.ts';

/** A client without locks in two consecutive sweeps is no longer monitored. */
const sweepIntervalMs = 60_000;

const refusals = { stale: 'STALE_FH', denied: 'FAILED', 'read-only': 'ROFS' } as const;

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

export class LockService {
  private readonly dependencies: LockDependencies;
  private readonly monitored: MonitoredClients;
  private readonly table: LockTable<GrantCallback>;
  private readonly shares: ShareTable;
  private readonly grantNotifier: GrantNotifier;
  private readonly restartNotifier: RestartNotifier;
  private readonly revoker: LockRevoker;
  private readonly grace: GracePeriod;
  private readonly reclaimable: ReclaimableLocks;
  /** Clients that had no locks at the last sweep. */
  private idle: ReadonlySet<Ipv4> = new Set();
  /** Rate limit for `nlm.full` warnings. */
  private limitLogBudget: LogBudget;
  private cancelSweep: () => void;

  /** Notifies previous lock holders of the restart. If there are any, only reclaims are granted at first. */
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
    this.restartNotifier = new RestartNotifier(dependencies, monitored.state, (client) => this.onNotified(client));
    const clients = [...monitored.clients];
    const holders = clients.filter(({ holds }) => holds).map(({ client }) => client);
    this.grace = new GracePeriod(holders, dependencies.timers, wait, (awaited) => this.onGraceOver(awaited));
    this.reclaimable = new ReclaimableLocks(holders);
    if (!this.grace.isOver) dependencies.log('info', 'nlm.grace', { clients: holders.length, seconds: wait / 1000 });
    for (const { client, server } of clients) this.restartNotifier.notify(client, server);
    this.cancelSweep = dependencies.timers.after(sweepIntervalMs, () => this.sweep());
  }

  /** Starts the clock of the grace period, since reclaims can arrive now. */
  onListening(): void {
    this.grace.begin();
  }

  /** Takes note of a call that waits for a disk until `handled` resolves. */
  onWaitingCall(client: Ipv4, handled: Promise<void>): void {
    this.grace.extendDuring(client, handled);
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
    if (!this.grace.isOver || this.revoker.makeWayFor(request) === 'later') return { status: 'DENIED_GRACE_PERIOD' };
    const conflict = this.table.test(request);
    if (conflict === undefined) return { status: 'GRANTED' };
    const { svid, ownerHandle } = conflict;
    return { status: 'DENIED', holder: { exclusive: conflict.exclusive, svid, ownerHandle, ...extentOf(conflict) } };
  }

  /**
   * LOCK, or NM_LOCK if not `monitored` (such clients send FREE_ALL on restart). A client's first reply waits until the
   * client is recorded on disk, so it can be notified after a crash.
   */
  lock(
    caller: NlmCaller,
    args: LockArguments,
    how: { readonly monitored: boolean; readonly asynchronous: boolean },
  ): NlmStatus | Promise<NlmStatus> {
    const { lock, exclusive, block, reclaim, state } = args;
    const request = this.toLockRequest(caller, lock, exclusive, state);
    if (typeof request === 'string') return request;
    const permit = this.dependencies.callbacks.permit(lock.handle, caller, exclusive);
    if (permit !== 'yes') return refusals[permit];
    this.renew(caller.client);
    const denial = reclaim ? this.reclaimDenial(request) : this.newLockDenial(request);
    if (denial !== undefined) return denial;
    const callback = block && !reclaim ? callbackOf(caller, lock, how.asynchronous) : undefined;
    const { outcome, grants } = this.table.lock(request, callback);
    this.grantNotifier.notify(grants);
    if (outcome === 'denied') return 'DENIED';
    if (outcome === 'full') return this.denyOverLimit(caller.client);
    if (reclaim) this.grace.extendFor(caller.client);
    else this.reclaimable.recordNewLock(request);
    this.revoker.leases.begin(caller.client, caller.server);
    const status = outcome === 'granted' ? 'GRANTED' : 'BLOCKED';
    const persisted = how.monitored ? this.monitored.hold(caller.client, caller.server) : undefined;
    return persisted === undefined ? status : this.whenPersisted(persisted, request, status);
  }

  cancel(caller: NlmCaller, { lock, exclusive }: TestArguments): NlmStatus {
    const request = this.toLockRequest(caller, lock, exclusive, 0);
    if (typeof request === 'string') return request;
    if (!this.grace.isOver) return 'DENIED_GRACE_PERIOD';
    const { found, grants } = this.table.cancel(request);
    this.grantNotifier.notify(grants);
    // DENIED makes a Linux client send UNLOCK, which covers a grant whose reply was lost.
    return found ? 'GRANTED' : 'DENIED';
  }

  unlock(caller: NlmCaller, lock: NlmLock): NlmStatus {
    const request = this.toLockRequest(caller, lock, false, 0);
    if (typeof request === 'string') return request;
    if (!this.grace.isOver) return 'DENIED_GRACE_PERIOD';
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
    if (!this.grace.isOver && !args.reclaim) return 'DENIED_GRACE_PERIOD';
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
    if (!this.grace.isOver) return 'DENIED_GRACE_PERIOD';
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
    this.restartNotifier.onCall(client);
  }

  /** Returns true if the caller must not change or lock `file`, because it acts under a revoked lock. */
  isFenced(caller: Caller, file: FileIdentity): boolean {
    return this.revoker.isFenced(caller.client, uidOf(caller), file);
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
    this.restartNotifier.stop(client);
    if (this.table.used(client).held === 0) this.forget(client);
    this.grantNotifier.notify(grants);
  }

  close(): void {
    this.cancelSweep();
    this.grace.close();
    this.revoker.leases.close();
    this.grantNotifier.close();
    this.restartNotifier.close();
  }

  private newLockDenial(request: LockRequest): NlmStatus | undefined {
    if (!this.grace.isOver) return 'DENIED_GRACE_PERIOD';
    if (this.revoker.isFenced(request.owner.client, request.uid, request.file)) return 'DENIED_NOLOCKS';
    // Clients repeat a request that gets this status, so the program waits instead of failing.
    return this.revoker.makeWayFor(request) === 'later' ? 'DENIED_GRACE_PERIOD' : undefined;
  }

  /** Linux does not tell a program that its reclaim was denied, so its user is fenced. */
  private reclaimDenial(request: LockRequest): NlmStatus | undefined {
    if (this.revoker.isLost(request)) return 'DENIED_NOLOCKS';
    if (this.table.isHeld(request)) return undefined;
    if (this.reclaimable.includes(request) && this.table.test(request) === undefined) return undefined;
    this.revoker.reclaimDenied(request);
    return 'DENIED';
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
      this.logWriteError(request.owner.client, error);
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

  private onNotified(client: Ipv4): void {
    this.grace.extendFor(client);
    if (!this.monitored.holds(client)) this.forget(client);
  }

  private onGraceOver(holders: readonly Ipv4[]): void {
    const others = holders.filter((client) => this.table.used(client).held === 0);
    this.dependencies.log('info', 'nlm.grace-over', { reclaimed: holders.length - others.length, others });
    for (const client of others) {
      if (this.restartNotifier.isPending(client)) this.inBackground(client, this.monitored.markLocksLost(client));
      else this.forget(client);
    }
  }

  /** Unmonitors clients idle for two sweeps. The delay keeps frequent lock/unlock cycles out of the journal. */
  private sweep(): void {
    const idle = [...this.monitored.clients].filter(({ client, holds }) => {
      const { held, waiting } = this.table.used(client);
      return holds && held + waiting === 0 && !this.grace.awaits(client);
    });
    for (const { client } of idle) if (this.idle.has(client)) this.forget(client);
    this.idle = new Set(idle.map(({ client }) => client));
    this.cancelSweep = this.dependencies.timers.after(sweepIntervalMs, () => this.sweep());
  }

  private forget(client: Ipv4): void {
    this.inBackground(client, this.monitored.forget(client));
  }

  /** Only logs errors: a lost entry just causes a needless notification after the next restart. */
  private inBackground(client: Ipv4, written: Promise<void>): void {
    written.catch((error: unknown) => this.logWriteError(client, error));
  }

  private logWriteError(client: Ipv4, error: unknown): void {
    this.dependencies.log('error', 'nlm.unkept', { client, error: errorMessage(error) });
  }
}

function uidOf({ credential }: Caller): number | undefined {
  return credential.flavor === 'unix' ? credential.uid : undefined;
}
