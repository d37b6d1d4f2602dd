// Keeps which client has which dynamic address, and turns the lease journal into that and back.
import { ipv4Number } from '../../base/addresses.ts';
import type { Pool } from '../questions.ts';
import type { LeaseEntry } from './lease-entry.ts';
import { busyUntil, type LeaseView, leaseLine, leaseView, letGo, type Owner, PoolAddresses, type Slot, type Slots } from './lease-pool.ts';

export class LeaseBook {
  readonly slots: Slots = new Map();
  readonly pools = new Map<string, PoolAddresses>();

  /** Number of addresses that have or had an owner. */
  get owned(): number {
    let owned = 0;
    for (const { clients } of this.pools.values()) owned += clients.size;
    return owned;
  }

  /** Gives the address to `owner`, who loses any other address of this pool. */
  assign(slot: Slot, pool: PoolAddresses, owner: Owner, end: number, now: number): void {
    const before = pool.clients.get(owner.key);
    if (before !== undefined && before !== slot) this.vacate(before, now);
    disown(slot);
    slot.owner = owner;
    slot.leaseEnd = end;
    letGo(slot);
    pool.clients.set(owner.key, slot);
    pool.settle(slot, now);
  }

  /** Takes the address from its owner. */
  vacate(slot: Slot, now: number): void {
    disown(slot);
    slot.leaseEnd = Math.min(slot.leaseEnd, now);
    letGo(slot);
    slot.pool.settle(slot, now);
  }

  /** Applies one line of the journal. All lines are applied in the order in which they were written, before the book is used. */
  replay(entry: LeaseEntry): void {
    const pool = this.named(entry.net);
    if ('declined' in entry) {
      const slot = pool.claim(ipv4Number(entry.declined));
      slot.avoid = 'declined';
      slot.avoidUntil = entry.end;
      this.vacate(slot, entry.at);
      return;
    }
    const { lease, key, mac, host, at, end, released } = entry;
    const owner: Owner = { key, mac, hostName: host, since: at, released: released === true };
    this.assign(pool.claim(ipv4Number(lease)), pool, owner, end ?? Number.POSITIVE_INFINITY, at);
  }

  /**
   * Returns the lines of a shorter journal with the same content. The book may change while the lines are taken: later lines about what changed follow in the
   * journal, and each line gives the whole state of its address.
   */
  *lines(now: number): Iterable<LeaseEntry> {
    for (const slot of this.slots.values()) {
      const { owner, address, pool, avoid, avoidUntil } = slot;
      if (owner !== undefined) yield leaseLine(slot, owner);
      else if (avoid === 'declined' && avoidUntil > now) yield { declined: address, net: pool.name, at: now, end: avoidUntil };
    }
  }

  /** Lists every address that has or had an owner, or is avoided, in the order of the addresses. */
  list(now: number): readonly LeaseView[] {
    const shown = [...this.slots.values()].filter((slot) => slot.owner !== undefined || busyUntil(slot) > now);
    return shown.sort((a, b) => a.number - b.number).map((slot) => leaseView(slot, now));
  }

  addresses(pool: Pool, now: number): PoolAddresses {
    const addresses = this.named(pool.name);
    addresses.configure(pool, now);
    return addresses;
  }

  private named(name: string): PoolAddresses {
    const known = this.pools.get(name);
    if (known !== undefined) return known;
    const made = new PoolAddresses(name, this.slots);
    this.pools.set(name, made);
    return made;
  }
}

function disown(slot: Slot): void {
  const { owner, pool } = slot;
  if (owner !== undefined && pool.clients.get(owner.key) === slot) pool.clients.delete(owner.key);
  slot.owner = undefined;
}
