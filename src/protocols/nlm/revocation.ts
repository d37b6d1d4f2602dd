// Takes locks from clients whose lease has expired, but only when another client wants them, as Linux nfsd's
// "courteous server" does (RFC 7530 9.6.3.1). The former holder is fenced first.
import type { Ipv4 } from '../../base/addresses.ts';
import { errorMessage } from '../../base/errors.ts';
import { ClientLeases } from './client-leases.ts';
import type { GrantCallback, LockDependencies } from './dependencies.ts';
import type { GrantNotifier } from './grant-notifier.ts';
import type { FileIdentity, LockRequest } from './lock.ts';
import type { LockTable } from './lock-table.ts';
import type { Fence, LostLocks } from './lost-locks.ts';

export class LockRevoker {
  readonly leases: ClientLeases;
  private readonly table: LockTable<GrantCallback>;
  private readonly grantNotifier: GrantNotifier;
  private readonly lost: LostLocks;
  private readonly log: LockDependencies['log'];

  constructor(
    table: LockTable<GrantCallback>,
    grantNotifier: GrantNotifier,
    lost: LostLocks,
    dependencies: LockDependencies,
  ) {
    this.table = table;
    this.grantNotifier = grantNotifier;
    this.lost = lost;
    this.log = dependencies.log;
    this.leases = new ClientLeases(dependencies, {
      hasLocks: (client) => table.used(client).held + table.used(client).waiting > 0,
      onExpired: () => {
        for (const waiter of table.waiters()) this.makeWayFor(waiter);
      },
    });
  }

  /** Revokes the expired locks that conflict with `request`. Returns `later` if a holder's lease may be about to expire. */
  makeWayFor(request: LockRequest): 'done' | 'later' {
    for (let holder = this.table.holderOf(request); holder !== undefined; holder = this.table.holderOf(request)) {
      const state = this.leases.stateOf(holder.owner.client, request.owner.client);
      if (state === 'valid') break;
      // A client may not know of an unconfirmed grant, and would never unlock it. The notifier settles it first.
      if (state === 'doubtful' || this.table.hasPendingGrant(holder.owner.client)) return 'later';
      if (!this.revoke(holder, request.owner.client)) break;
    }
    return 'done';
  }

  isFenced(client: Ipv4, uid: number | undefined, file: FileIdentity): boolean {
    return this.lost.isFenced(client, uid, file);
  }

  fences(): readonly Fence[] {
    return this.lost.fences();
  }

  isLost(request: LockRequest): boolean {
    return this.lost.overlaps(request);
  }

  /** Fences the user at once, and resolves when that is on disk or an error is logged. */
  async reclaimFailed(request: LockRequest): Promise<void> {
    const { owner, uid, file } = request;
    const { client } = owner;
    const wasFenced = this.isFenced(client, uid, file);
    const added = this.lost.addUnreclaimed(request);
    if (!wasFenced && this.isFenced(client, uid, file)) this.log('warn', 'nlm.unreclaimed', { client, uid });
    await added.catch((error: unknown) => this.log('error', 'nlm.unkept', { client, error: errorMessage(error) }));
  }

  unlocked(request: LockRequest): void {
    this.changeLost(request.owner.client, () => this.lost.unlock(request));
  }

  restarted(client: Ipv4, except: number | undefined): void {
    if (this.table.used(client).held === 0) this.leases.end(client);
    this.changeLost(client, () => this.lost.forget(client, except));
  }

  /** Takes all locks of the holder's user on its client, because a program needs all of its locks or none. */
  private revoke({ owner: { client }, uid }: LockRequest, rival: Ipv4): boolean {
    const isOfUser = (lock: LockRequest): boolean => lock.owner.client === client && lock.uid === uid;
    try {
      this.lost.add(client, this.table.held(isOfUser));
    } catch (error) {
      this.log('error', 'nlm.unkept', { client, error: errorMessage(error) });
      return false;
    }
    const { freed, grants } = this.table.freeMatching(client, isOfUser);
    this.log('warn', 'nlm.revoked', { client, uid, locks: freed, for: rival });
    this.grantNotifier.notify(grants);
    return true;
  }

  /** Only logs errors: an outdated entry ends with the client's next boot. */
  private changeLost(client: Ipv4, change: () => void): void {
    if (!this.lost.has(client)) return;
    try {
      change();
    } catch (error) {
      this.log('error', 'nlm.unkept', { client, error: errorMessage(error) });
    }
    if (!this.lost.has(client)) this.log('info', 'nlm.unfenced', { client });
  }
}
