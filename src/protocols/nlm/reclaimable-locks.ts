// Tells whether another client may have had a lock since the server's restart. If not, it can be reclaimed even after
// the grace period (RFC 7530 9.6.2).
import type { Ipv4 } from '../../base/addresses.ts';
import type { FileIdentity, LockRequest } from './lock.ts';

/** The most files that are remembered, which take about 3 MB. */
const maxRememberedFiles = 16_384;

export class ReclaimableLocks {
  private readonly holders: Set<Ipv4>;
  /** The new locks since the restart. `client` is undefined if they were of several. */
  private readonly taken = new Map<FileIdentity, { readonly client: Ipv4 | undefined; readonly exclusive: boolean }>();
  /** The clients of those locks. */
  private readonly takers = new Set<Ipv4>();

  /** Any client but these lost its locks earlier, and others may have held them since (RFC 7530 9.6.3.4). */
  constructor(holders: readonly Ipv4[]) {
    this.holders = new Set(holders);
  }

  includes({ owner: { client }, file, exclusive }: LockRequest): boolean {
    const taken = this.taken.get(file);
    const isContested = taken !== undefined && taken.client !== client && (taken.exclusive || exclusive);
    return this.holders.has(client) && !isContested;
  }

  /** Returns true if another client may have had one of this client's locks, whichever those are. */
  mayHaveLostAny(client: Ipv4): boolean {
    return !this.holders.has(client) || this.takers.size > (this.takers.has(client) ? 1 : 0);
  }

  /** Records a new lock that was granted or waits. Once there are too many to remember, nothing is reclaimable. */
  recordNewLock({ owner: { client }, file, exclusive }: LockRequest): void {
    if (this.holders.size === 0) return;
    this.takers.add(client);
    const before = this.taken.get(file) ?? { client, exclusive };
    this.taken.set(file, {
      client: before.client === client ? client : undefined,
      exclusive: before.exclusive || exclusive,
    });
    if (this.taken.size <= maxRememberedFiles) return;
    this.holders.clear();
    this.taken.clear();
  }
}
