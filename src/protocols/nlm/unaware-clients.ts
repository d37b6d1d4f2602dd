// Tracks the former holders that may still act under locks of which the restarted server knows nothing. A client is
// unaware until it has answered the notice of the restart, and has sent no reclaim for a while.
import type { Ipv4 } from '../../base/addresses.ts';
import type { LockDependencies } from './dependencies.ts';

/** The pause after which a notified client has no more locks to reclaim. Linux repeats a call after 5 s. */
export const reclaimPauseMs = 15_000;
/** The longest that a client's writes wait for its answer to the notice. It may have a firewall, or no rpc.statd. */
export const maxUnnotifiedWaitMs = 120_000;
/** A longer pause between two waiting writes means that the client was away again. Linux repeats them after 5 s. */
const absenceMs = 20_000;

interface Unaware {
  /** Ends the pause after the notice or the last reclaim; undefined until the client is notified. */
  cancelPause?: () => void;
  /** The number of its calls that wait for a disk. */
  waitingCalls: number;
  /** The times of the first and the last of a run of writes that had to wait. */
  writes?: { readonly firstMs: number; readonly lastMs: number };
}

export class UnawareClients {
  private readonly dependencies: Pick<LockDependencies, 'timers' | 'log'>;
  private readonly clients: Map<Ipv4, Unaware>;

  constructor(clients: readonly Ipv4[], dependencies: UnawareClients['dependencies']) {
    this.dependencies = dependencies;
    this.clients = new Map(clients.map((client) => [client, { waitingCalls: 0 }]));
  }

  has(client: Ipv4): boolean {
    return this.clients.has(client);
  }

  /** Takes note of a write of an unaware client. Returns false once it has waited too long for the notice. */
  delaysWrite(client: Ipv4): boolean {
    const unaware = this.clients.get(client);
    if (unaware === undefined || unaware.cancelPause !== undefined) return unaware !== undefined;
    const { writes } = unaware;
    const lastMs = this.dependencies.timers.now();
    const firstMs = writes !== undefined && lastMs - writes.lastMs <= absenceMs ? writes.firstMs : lastMs;
    unaware.writes = { firstMs, lastMs };
    if (lastMs - firstMs < maxUnnotifiedWaitMs) return true;
    this.dependencies.log('warn', 'nlm.unnotified', { client, reason: 'it writes, but does not answer' });
    this.forget(client);
    return false;
  }

  /** Starts the pause again, since the client has answered the notice or has sent a reclaim. */
  expectReclaims(client: Ipv4): void {
    const unaware = this.clients.get(client);
    if (unaware === undefined) return;
    unaware.cancelPause?.();
    unaware.cancelPause = this.dependencies.timers.after(reclaimPauseMs, () =>
      unaware.waitingCalls > 0 ? this.expectReclaims(client) : this.forget(client),
    );
  }

  /** Keeps the pause from ending while a call, and so the reclaims behind it, wait for a disk. */
  extendDuring(client: Ipv4, call: Promise<void>): void {
    const unaware = this.clients.get(client);
    if (unaware === undefined) return;
    unaware.waitingCalls += 1;
    void call.then(() => {
      unaware.waitingCalls -= 1;
    });
  }

  forget(client: Ipv4): void {
    this.clients.get(client)?.cancelPause?.();
    this.clients.delete(client);
  }

  close(): void {
    for (const client of this.clients.keys()) this.forget(client);
  }
}
