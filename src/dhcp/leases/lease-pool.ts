// Keeps the addresses of one pool in the order in which they are given away (RFC 2131 section 4.3.1).
// Addresses that were never used go first, then those that were unused for longest.

import type { Ipv4, Mac } from '../../base/addresses.ts';
import { ipv4FromNumber, ipv4Number, looksReserved } from '../../base/addresses.ts';
import { Heap, type HeapItem } from '../../base/heap.ts';
import type { Pool } from '../questions.ts';
import type { LeaseLine } from './lease-entry.ts';

export interface Owner {
  readonly key: string;
  readonly mac: Mac | undefined;
  readonly hostName: string | undefined;
  /** Time at which the owner got or renewed the lease. */
  readonly since: number;
  /** True if the owner gave the lease back. */
  readonly released: boolean;
}

/** Reason why an address is avoided that nobody has leased: its client or a probe found it in use, or another server gave it. */
export type AvoidReason = 'declined' | 'answers' | 'elsewhere';

/** One address. Times are in milliseconds, and -Infinity for what never was. After each change the pool has to `settle` the slot. */
export interface Slot extends HeapItem {
  readonly number: number;
  readonly address: Ipv4;
  pool: PoolAddresses;
  /** Client that has the address, or had it last. */
  owner: Owner | undefined;
  leaseEnd: number;
  /** Client that the address was offered to last; the offer is kept until `heldUntil`. */
  heldBy: string | undefined;
  heldUntil: number;
  avoid: AvoidReason | undefined;
  avoidUntil: number;
  /** Time of the last probe that found nobody at the address. */
  probedAt: number;
  isProbing: boolean;
  /** Queue of the pool that the slot is in. */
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

/** Ends the offer of an address. */
export function letGo(slot: Slot): void {
  slot.heldBy = undefined;
  slot.heldUntil = never;
}

/** Returns the time until which the address is leased or avoided; -Infinity if it never was. */
export function busyUntil(slot: Slot): number {
  return Math.max(slot.leaseEnd, slot.avoidUntil);
}

export function isLeased(slot: Slot, now: number): boolean {
  return slot.owner !== undefined && slot.leaseEnd > now;
}

export function isHeldForOther(slot: Slot, key: string, now: number): boolean {
  return slot.heldUntil > now && slot.heldBy !== key;
}

export function leaseLine({ address, pool, leaseEnd }: Slot, { key, mac, hostName, since, released }: Owner): LeaseLine {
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

/** One address as people and programs are shown it. */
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
  /** Time at which the lease ends or ended, or the address is used again; `Infinity` for a lease without end. */
  readonly until: number;
}

export function leaseView(slot: Slot, now: number): LeaseView {
  const { address, pool, owner, leaseEnd, avoid, avoidUntil } = slot;
  const common = { address, network: pool.name, key: owner?.key, mac: owner?.mac, hostName: owner?.hostName, since: owner?.since };
  if (isLeased(slot, now)) return { ...common, state: 'leased', until: leaseEnd };
  if (avoid !== undefined && avoidUntil > now) return { ...common, state: avoid, until: avoidUntil };
  return { ...common, state: owner?.released === true ? 'released' : 'expired', until: leaseEnd };
}

interface Offer extends HeapItem {
  readonly key: string;
  readonly slot: Slot;
  readonly at: number;
}

/** Number of addresses that one pool remembers, at some 400 bytes each. A larger pool gives the oldest again before it gives new ones. */
const slotsMax = 262_144;

/** Number of offers that a pool remembers: sixteen for each of 1,000 machines that boot at once. A flood pushes out the oldest. */
const offersMax = 16_384;

/**
 * Time for which an offer is remembered that was not taken, in milliseconds: a client repeats its REQUEST for a minute (RFC 2131 4.1: after 4, 8, 16 and 32
 * s).
 */
const offerMemory = 120_000;

/** Time for which a probe without an answer counts, in milliseconds. In a longer time machines with an address of their own may have come. */
const probeMemory = 600_000;

/** Rank of the first address that was never leased. Such ranks are negative, so these addresses come before all that were leased. */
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
  /** Next address that was never looked at: every address below has a slot or is reserved. */
  private cursor = 0;
  /** Free addresses that are in neither of the next two queues, by the time at which each became or becomes free. */
  private readonly free = new Heap<Slot>();
  /** Addresses that are free but for an offer, by the age of the offer. */
  private readonly held = new Heap<Slot>();
  /** Free addresses at which a probe found nobody, in the order of `free`. */
  private readonly clean = new Heap<Slot>();
  private readonly offers = new Map<string, Offer>();
  private readonly offersByAge = new Heap<Offer>();
  private offersMade = 0;

  constructor(name: string, slots: Slots) {
    this.name = name;
    this.slots = slots;
  }

  /** Takes over the pool as farm.yaml has it now. A change costs a pass over all slots; a new `isReserved` function shows that there was one. */
  configure(pool: Pool, now: number): void {
    const old = this.pool;
    this.pool = pool;
    if (old !== undefined && old.first === pool.first && old.last === pool.last && old.isReserved === pool.isReserved) return;
    this.low = ipv4Number(pool.first);
    this.high = ipv4Number(pool.last);
    this.cursor = this.low;
    for (const slot of this.slots.values()) {
      if (this.spans(slot.number)) this.adopt(slot);
      if (slot.pool === this) this.settle(slot, now);
    }
  }

  /** Returns the slot of an address that the journal names, made if there is none, and moves it here from the pool that had it. */
  claim(number: number): Slot {
    const slot = this.slots.get(number) ?? this.open(number);
    this.adopt(slot);
    return slot;
  }

  /** Moves a slot here from another pool, whose range was changed. The lease lasts, and its owner is known here unless he has another address here. */
  private adopt(slot: Slot): void {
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

  /** Returns true if clients of this pool may have the address at all. */
  allows(slot: Slot): boolean {
    return slot.pool === this && this.spans(slot.number) && this.pool?.isReserved(slot.address) === false;
  }

  /** Returns true if a client that never had the address may get it. */
  isGivable(number: number): boolean {
    return this.pool !== undefined && !looksReserved(this.pool.subnet, number);
  }

  /** Returns the slot of an address, made if there is none; undefined if the address is not of this pool, or no more can be remembered. */
  slot(number: number): Slot | undefined {
    if (!this.spans(number)) return undefined;
    const known = this.slots.get(number);
    if (known !== undefined) return known.pool === this ? known : undefined;
    return this.size < slotsMax ? this.open(number) : undefined;
  }

  private open(number: number): Slot {
    const slot = newSlot(this, number);
    this.slots.set(number, slot);
    this.size++;
    return slot;
  }

  /** Puts a slot into the queue that it belongs in. To be called after every change of a slot. */
  settle(slot: Slot, now: number): void {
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

  /** Puts a free slot into the queue of addresses at which a probe found nobody. */
  keepClean(slot: Slot): void {
    this.dequeue(slot);
    this.enqueue(slot, this.clean, freeRank(slot));
  }

  isClean(slot: Slot, now: number): boolean {
    return slot.probedAt + probeMemory > now;
  }

  /** Takes a free address at which a probe found nobody lately. The caller has to settle the slot. */
  takeClean(now: number): Slot | undefined {
    for (let slot = this.clean.first(); slot !== undefined; slot = this.clean.first()) {
      if (!this.isClean(slot, now)) this.settle(slot, now);
      else if (this.take(slot)) return slot;
    }
    return undefined;
  }

  /** Takes the free address that was unused for longest, except those kept in `clean`. */
  takeFree(now: number): Slot | undefined {
    for (let slot = this.held.first(); slot !== undefined && slot.heldUntil <= now; slot = this.held.first()) this.settle(slot, now);
    for (let slot = this.free.first(); slot !== undefined && slot.rank <= now; slot = this.free.first()) {
      const untouched = slot.rank < 0 ? undefined : this.takeUntouched();
      if (untouched !== undefined) return untouched;
      if (this.take(slot)) return slot;
    }
    return this.takeUntouched();
  }

  private takeUntouched(): Slot | undefined {
    while (this.cursor <= this.high && this.size < slotsMax) {
      const number = this.cursor++;
      if (!this.slots.has(number) && this.isGivable(number) && this.pool?.isReserved(ipv4FromNumber(number)) === false) return this.open(number);
    }
    return undefined;
  }

  /** Takes the address with the oldest offer that was not taken: in a flood of DISCOVERs no other is left. */
  takeHeld(): Slot | undefined {
    for (let slot = this.held.first(); slot !== undefined; slot = this.held.first()) {
      if (this.take(slot)) return slot;
    }
    return undefined;
  }

  /** Takes the slot out of its queue. Returns false for an address that nobody new may have, which then stays out of every queue until farm.yaml changes. */
  private take(slot: Slot): boolean {
    this.dequeue(slot);
    return this.isGivable(slot.number) && this.allows(slot);
  }

  /** Returns the address that the client was offered. The offer holds until somebody leases the address, even if others were offered it since. */
  offered(key: string): Slot | undefined {
    return this.offers.get(key)?.slot;
  }

  /** Notes an offer, and forgets those that are too old or too many. */
  remember(key: string, slot: Slot, now: number): void {
    this.forget(key);
    const offer: Offer = { key, slot, at: now, rank: 0, place: 0 };
    this.offers.set(key, offer);
    this.offersByAge.push(offer, this.offersMade++);
    for (let oldest = this.offersByAge.first(); oldest !== undefined; oldest = this.offersByAge.first()) {
      if (this.offers.size <= offersMax && oldest.at + offerMemory > now) break;
      this.forget(oldest.key);
      if (oldest.slot.heldBy !== oldest.key || isLeased(oldest.slot, now)) continue;
      letGo(oldest.slot);
      oldest.slot.pool.settle(oldest.slot, now);
    }
  }

  forget(key: string): void {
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
