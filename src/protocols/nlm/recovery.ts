// Recovers locks after a server restart: which clients are notified and may reclaim, now and after the next restart
// (C702 12).
import type { Ipv4 } from '../../base/addresses.ts';
import { errorMessage } from '../../base/errors.ts';
import type { GrantCallback, LockDependencies } from './dependencies.ts';
import { GracePeriod } from './grace.ts';
import type { LockRequest } from './lock.ts';
import type { LockTable } from './lock-table.ts';
import type { MonitoredClients } from './monitored.ts';
import { ReclaimableLocks } from './reclaimable-locks.ts';
import { RestartNotifier } from './restart-notifier.ts';
import { UnawareClients } from './unaware-clients.ts';

/** A client without locks in two consecutive sweeps is no longer monitored. */
const sweepIntervalMs = 60_000;

export class LockRecovery {
  readonly grace: GracePeriod;
  private readonly table: LockTable<GrantCallback>;
  private readonly monitored: MonitoredClients;
  private readonly dependencies: LockDependencies;
  private readonly notifier: RestartNotifier;
  private readonly reclaimable: ReclaimableLocks;
  private readonly unaware: UnawareClients;
  /** Holders that reclaimed nothing in the grace period. They stay holders until anybody takes a new lock. */
  private readonly late = new Set<Ipv4>();
  private readonly rebooted = new Set<Ipv4>();
  /** Clients that had no locks at the last sweep. */
  private idle: ReadonlySet<Ipv4> = new Set();
  private cancelSweep: () => void;

  /** Notifies the monitored clients of the restart. If any held locks, only reclaims are granted at first. */
  constructor(
    table: LockTable<GrantCallback>,
    monitored: MonitoredClients,
    dependencies: LockDependencies,
    graceMs: number,
  ) {
    this.table = table;
    this.monitored = monitored;
    this.dependencies = dependencies;
    this.notifier = new RestartNotifier(dependencies, monitored.state, (client) => this.onNotified(client));
    const clients = [...monitored.clients];
    const holders = clients.filter(({ holds }) => holds).map(({ client }) => client);
    this.grace = new GracePeriod(holders, dependencies.timers, graceMs, (awaited) => this.onGraceOver(awaited));
    this.reclaimable = new ReclaimableLocks(holders);
    this.unaware = new UnawareClients(
      clients.map(({ client }) => client),
      dependencies,
    );
    if (!this.grace.isOver) dependencies.log('info', 'nlm.grace', { clients: holders.length, seconds: graceMs / 1000 });
    for (const { client, server } of clients) this.notifier.notify(client, server);
    this.cancelSweep = dependencies.timers.after(sweepIntervalMs, () => this.sweep());
  }

  /** Returns true if no other client can have had the lock meanwhile. */
  mayReclaim(request: LockRequest): boolean {
    return this.reclaimable.includes(request);
  }

  /** A reclaim of such a client has waited for a disk, and its program is gone. */
  hasRebooted(client: Ipv4): boolean {
    return this.rebooted.has(client);
  }

  /** Returns true if the client's write must wait, because a reclaim may yet show that it has lost a lock. */
  delaysWrite(client: Ipv4): boolean {
    return this.unaware.has(client) && this.reclaimable.mayHaveLostAny(client) && this.unaware.delaysWrite(client);
  }

  /** Takes note of a reclaim, whatever its outcome. */
  onReclaim(client: Ipv4): void {
    this.unaware.expectReclaims(client);
  }

  /** Takes note of a call that waits for a disk until `handled` resolves. */
  onWaitingCall(client: Ipv4, handled: Promise<void>): void {
    this.grace.extendDuring(client, handled);
    this.unaware.extendDuring(client, handled);
  }

  onCall(client: Ipv4): void {
    this.notifier.onCall(client);
  }

  /** Takes note of a lock that was granted or waits. */
  onLock(request: LockRequest, isReclaim: boolean): void {
    this.late.delete(request.owner.client);
    if (isReclaim) {
      this.grace.extendFor(request.owner.client);
      return;
    }
    this.reclaimable.recordNewLock(request);
    for (const client of this.late) this.dropHolder(client);
    this.late.clear();
  }

  /** `isCertain` is false for a client's notification, which may be a late one of its last boot. */
  onReboot(client: Ipv4, isCertain: boolean): void {
    if (isCertain && this.dependencies.callbacks.admits(client)) this.rebooted.add(client);
    this.notifier.stop(client);
    this.unaware.forget(client);
    if (this.table.used(client).held === 0) this.forget(client);
  }

  close(): void {
    this.cancelSweep();
    this.grace.close();
    this.notifier.close();
    this.unaware.close();
  }

  private onNotified(client: Ipv4): void {
    this.grace.extendFor(client);
    this.unaware.expectReclaims(client);
    if (!this.monitored.holds(client) || !this.dependencies.callbacks.admits(client)) this.forget(client);
  }

  private onGraceOver(holders: readonly Ipv4[]): void {
    const others = holders.filter((client) => this.table.used(client).held === 0);
    this.dependencies.log('info', 'nlm.grace-over', { reclaimed: holders.length - others.length, others });
    for (const client of others) this.late.add(client);
  }

  /** Unmonitors clients idle for two sweeps. The delay keeps frequent lock/unlock cycles out of the journal. */
  private sweep(): void {
    const idle = [...this.monitored.clients].filter(({ client, holds }) => {
      const { held, waiting } = this.table.used(client);
      return holds && held + waiting === 0 && !this.grace.awaits(client) && !this.late.has(client);
    });
    for (const { client } of idle) if (this.idle.has(client)) this.dropHolder(client);
    this.idle = new Set(idle.map(({ client }) => client));
    this.cancelSweep = this.dependencies.timers.after(sweepIntervalMs, () => this.sweep());
  }

  /** A holder that has not heard of the restart still believes in its locks, so it must be notified of the next. */
  private dropHolder(client: Ipv4): void {
    if (this.notifier.isPending(client)) this.inBackground(client, this.monitored.markLocksLost(client));
    else this.forget(client);
  }

  private forget(client: Ipv4): void {
    this.inBackground(client, this.monitored.forget(client));
  }

  /** Only logs errors: a lost entry just causes a needless notification after the next restart. */
  private inBackground(client: Ipv4, written: Promise<void>): void {
    written.catch((error: unknown) =>
      this.dependencies.log('error', 'nlm.unkept', { client, error: errorMessage(error) }),
    );
  }
}
