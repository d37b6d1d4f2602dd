// Orders a pool's addresses for allocation: never used first, then least recently used (RFC 2131 section 4.3.1).

import type { Ipv4, Mac } from '../../../base/addresses.ts';
import { ipv4FromNumber, ipv4Number, looksReserved } from '../../../base/addresses.ts';
import { Heap, type HeapItem } from '../../../base/heap.ts';
import type { Pool } from '../callbacks.ts';
import type { LeaseLine } from './lease-entry.ts';

export interface Owner {
  readonly key: string;
  readonly mac: Mac | undefined;
  readonly hostName: string | undefined;
  /** Time at which the owner got or renewed the lease. */
  readonly since: number;
  /** The owner sent DHCPRELEASE. */
  readonly released: boolean;
}

/** Why an address is quarantined: a client declined it, a probe got a reply, or another server assigned it. */
export type AvoidReason = 'declined' | 'answers' | 'elsewhere';

/** Times are in milliseconds; -Infinity means never. Call the pool's `requeue` after each change. */
export interface Slot extends HeapItem {
  readonly number: number;
  readonly address: Ipv4;
  pool: PoolAddresses;
  /** The current or most recent lease holder. */
  owner: Owner | undefined;
  leaseEnd: number;
  /** The client last offered this address, which is reserved until `heldUntil`. */
  heldBy: string | undefined;
  heldUntil: number;
  avoid: AvoidReason | undefined;
  avoidUntil: number;
  /** When a probe last found the address unused. */
  probedAt: number;
  isProbing: boolean;
  /** The pool queue that currently holds this slot. */
  queue: Heap<Slot> | undefined;
}

const never = Number.NEGATIVE_INFINITY;

function newSlot(pool: PoolAddresses, number: number): Slot {
  return {
    number,
    address: ipv4FromNumber(number),
    pool,
    owner: undefined,
    leaseEnd: never,
    heldBy: undefined,
    heldUntil: never,
    avoid: undefined,
    avoidUntil: never,
    probedAt: never,
    isProbing: false,
    queue: undefined,
    rank: 0,
    place: 0,
  };
}

/** Withdraws any pending offer of the address. */
export function clearOffer(slot: Slot): void {
  slot.heldBy = undefined;
  slot.heldUntil = never;
}

/** Returns when the address stops being leased or quarantined; -Infinity if it never was. */
export function busyUntil(slot: Slot): number {
  return Math.max(slot.leaseEnd, slot.avoidUntil);
}

export function isLeased(slot: Slot, now: number): boolean {
  return slot.owner !== undefined && slot.leaseEnd > now;
}

export function isHeldForOther(slot: Slot, key: string, now: number): boolean {
  return slot.heldUntil > now && slot.heldBy !== key;
}

export function leaseLine(
  { address, pool, leaseEnd }: Slot,
  { key, mac, hostName, since, released }: Owner,
): LeaseLine {
  return {
    lease: address,
    net: pool.name,
    key,
    mac,
    host: hostName,
    at: since,
    end: Number.isFinite(leaseEnd) ? leaseEnd : null,
    ...(released ? { released } : {}),
  };
}

/** A lease as shown in listings. */
export interface LeaseView {
  readonly address: Ipv4;
  readonly network: string;
  readonly state: 'leased' | 'expired' | 'released' | AvoidReason;
  /** Client identifier in hex, or hardware type and address. */
  readonly key: string | undefined;
  readonly mac: Mac | undefined;
  readonly hostName: string | undefined;
  /** Time in milliseconds since the epoch. */
  readonly since: number | undefined;
  /** End of the lease or quarantine; `Infinity` for an infinite lease. */
  readonly until: number;
}

export function leaseView(slot: Slot, now: number): LeaseView {
  const { address, pool, owner, leaseEnd, avoid, avoidUntil } = slot;
  const common = {
    address,
    network: pool.name,
    key: owner?.key,
    mac: owner?.mac,
    hostName: owner?.hostName,
    since: owner?.since,
  };
  if (isLeased(slot, now)) return { ...common, state: 'leased', until: leaseEnd };
  if (avoid !== undefined && avoidUntil > now) return { ...common, state: avoid, until: avoidUntil };
  return { ...common, state: owner?.released === true ? 'released' : 'expired', until: leaseEnd };
}

interface Offer extends HeapItem {
  readonly key: string;
  readonly slot: Slot;
  readonly at: number;
}

/** Addresses tracked per pool, about 400 bytes each. Beyond this, old addresses are reused. */
const maxSlots = 262_144;

/** The most open offers: sixteen for each of 1,000 machines booting at once. A flood evicts the oldest. */
const maxOffers = 16_384;

/**
 * The time for which an offer holds. Clients retransmit a REQUEST for a minute (RFC 2131 4.1: after 4, 8, 16 and 32 s).
 */
const offerTtlMs = 120_000;

/** Probe results expire, since statically configured machines may appear. */
const probeTtlMs = 600_000;

/** Base rank of never-leased addresses. Negative, so they sort first. */
const freshRank = -(2 ** 32);

/** All known addresses of all pools, by number. */
export type Slots = Map<number, Slot>;

export class PoolAddresses {
  readonly name: string;
  /** Address that each client has or had in this pool. */
  readonly clients = new Map<string, Slot>();
  /** Number of addresses that are being probed. */
  probing = 0;
  private readonly slots: Slots;
  private size = 0;
  private pool: Pool | undefined;
  private low = 0;
  private high = -1;
  /** Next unvisited address. All lower ones have a slot or are reserved. */
  private cursor = 0;
  /** Addresses in neither `held` nor `clean`, ordered by when they become free. */
  private readonly free = new Heap<Slot>();
  /** Addresses held by an offer, oldest first. */
  private readonly held = new Heap<Slot>();
  /** Free addresses that a probe found unused, ordered like `free`. */
  private readonly clean = new Heap<Slot>();
  private readonly offers = new Map<string, Offer>();
  private readonly offersByAge = new Heap<Offer>();
  private offersMade = 0;

  constructor(name: string, slots: Slots) {
    this.name = name;
    this.slots = slots;
  }

  /** Applies the current configuration. A new range or `isReserved` function triggers a pass over all slots. */
  configure(pool: Pool, now: number): void {
    const old = this.pool;
    this.pool = pool;
    if (old !== undefined && old.first === pool.first && old.last === pool.last && old.isReserved === pool.isReserved)
      return;
    this.low = ipv4Number(pool.first);
    this.high = ipv4Number(pool.last);
    this.cursor = this.low;
    for (const slot of this.slots.values()) {
      if (this.spans(slot.number)) this.moveHere(slot);
      if (slot.pool === this) this.requeue(slot, now);
    }
  }

  /** Gets or creates the slot for a journaled address and moves it into this pool. */
  claim(number: number): Slot {
    const slot = this.slots.get(number) ?? this.open(number);
    this.moveHere(slot);
    return slot;
  }

  /**
   * Moves a slot from another pool after a range change. The lease stays valid; its owner is rekeyed if it already has
   * an address here.
   */
  private moveHere(slot: Slot): void {
    const { pool: before, owner } = slot;
    if (before === this) return;
    this.dequeue(slot);
    before.size--;
    this.size++;
    slot.pool = this;
    if (slot.isProbing) {
      before.probing--;
      this.probing++;
    }
    if (owner === undefined) return;
    before.clients.delete(owner.key);
    if (this.clients.has(owner.key)) slot.owner = { ...owner, key: `${owner.key}@${before.name}` };
    this.clients.set(slot.owner?.key ?? owner.key, slot);
  }

  get cleanCount(): number {
    return this.clean.size;
  }

  spans(number: number): boolean {
    return number >= this.low && number <= this.high;
  }

  /** Returns true if the address is in this pool's range and not reserved. */
  allows(slot: Slot): boolean {
    return slot.pool === this && this.spans(slot.number) && this.pool?.isReserved(slot.address) === false;
  }

  /** Whether a new client may be given the address. */
  isAllocatable(number: number): boolean {
    return this.pool !== undefined && !looksReserved(this.pool.subnet, number);
  }

  /** Gets or creates a slot; undefined if the address is outside this pool or `maxSlots` is reached. */
  slot(number: number): Slot | undefined {
    if (!this.spans(number)) return undefined;
    const known = this.slots.get(number);
    if (known !== undefined) return known.pool === this ? known : undefined;
    return this.size < maxSlots ? this.open(number) : undefined;
  }

  private open(number: number): Slot {
    const slot = newSlot(this, number);
    this.slots.set(number, slot);
    this.size++;
    return slot;
  }

  /** Moves a slot to the right queue. Call after every change to it. */
  requeue(slot: Slot, now: number): void {
    this.dequeue(slot);
    if (slot.isProbing || !this.spans(slot.number)) return;
    const busy = busyUntil(slot);
    if (busy <= now && slot.heldUntil > now) this.enqueue(slot, this.held, slot.heldUntil);
    else this.enqueue(slot, this.free, busy > now ? Math.max(busy, slot.heldUntil) : freeRank(slot));
  }

  private enqueue(slot: Slot, queue: Heap<Slot>, rank: number): void {
    slot.queue = queue;
    queue.push(slot, rank);
  }

  dequeue(slot: Slot): void {
    slot.queue?.remove(slot);
    slot.queue = undefined;
  }

  /** Moves a free slot to `clean`. */
  keepClean(slot: Slot): void {
    this.dequeue(slot);
    this.enqueue(slot, this.clean, freeRank(slot));
  }

  isClean(slot: Slot, now: number): boolean {
    return slot.probedAt + probeTtlMs > now;
  }

  /** Takes an address recently probed as unused. The caller must requeue the slot. */
  takeClean(now: number): Slot | undefined {
    for (let slot = this.clean.first(); slot !== undefined; slot = this.clean.first()) {
      if (!this.isClean(slot, now)) this.requeue(slot, now);
      else if (this.take(slot)) return slot;
    }
    return undefined;
  }

  /** Takes the least recently used free address outside `clean`. */
  takeFree(now: number): Slot | undefined {
    for (let slot = this.held.first(); slot !== undefined && slot.heldUntil <= now; slot = this.held.first())
      this.requeue(slot, now);
    for (let slot = this.free.first(); slot !== undefined && slot.rank <= now; slot = this.free.first()) {
      const untouched = slot.rank < 0 ? undefined : this.takeUntouched();
      if (untouched !== undefined) return untouched;
      if (this.take(slot)) return slot;
    }
    return this.takeUntouched();
  }

  private takeUntouched(): Slot | undefined {
    while (this.cursor <= this.high && this.size < maxSlots) {
      const number = this.cursor++;
      if (
        !this.slots.has(number) &&
        this.isAllocatable(number) &&
        this.pool?.isReserved(ipv4FromNumber(number)) === false
      )
        return this.open(number);
    }
    return undefined;
  }

  /** Takes the address of the oldest pending offer, as a last resort in a DISCOVER flood. */
  takeHeld(): Slot | undefined {
    for (let slot = this.held.first(); slot !== undefined; slot = this.held.first()) {
      if (this.take(slot)) return slot;
    }
    return undefined;
  }

  /** Dequeues the slot. Returns false if it is not allocatable; it then stays unqueued until farm.yaml changes. */
  private take(slot: Slot): boolean {
    this.dequeue(slot);
    return this.isAllocatable(slot.number) && this.allows(slot);
  }

  /** Returns the client's offer. It stays valid until the address is leased, even if offered to others since. */
  offered(key: string): Slot | undefined {
    return this.offers.get(key)?.slot;
  }

  /** Also evicts expired and excess offers. */
  recordOffer(key: string, slot: Slot, now: number): void {
    this.dropOffer(key);
    const offer: Offer = { key, slot, at: now, rank: 0, place: 0 };
    this.offers.set(key, offer);
    this.offersByAge.push(offer, this.offersMade++);
    for (let oldest = this.offersByAge.first(); oldest !== undefined; oldest = this.offersByAge.first()) {
      if (this.offers.size <= maxOffers && oldest.at + offerTtlMs > now) break;
      this.dropOffer(oldest.key);
      if (oldest.slot.heldBy !== oldest.key || isLeased(oldest.slot, now)) continue;
      clearOffer(oldest.slot);
      oldest.slot.pool.requeue(oldest.slot, now);
    }
  }

  dropOffer(key: string): void {
    const offer = this.offers.get(key);
    if (offer === undefined) return;
    this.offers.delete(key);
    this.offersByAge.remove(offer);
  }
}

function freeRank(slot: Slot): number {
  const busy = busyUntil(slot);
  return busy === Number.NEGATIVE_INFINITY ? freshRank + slot.number : busy;
}
