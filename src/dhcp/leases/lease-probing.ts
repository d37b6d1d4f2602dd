// Chooses which free addresses are probed in advance, so that no client waits for a probe: RFC 2131 2.2 and 3.1.
import type { Ipv4 } from '../../base/addresses.ts';
import type { ProbeVerdict } from '../../base/network/probe.ts';
import type { PoolAddresses } from './lease-pool.ts';
import { busyUntil, type Slot } from './lease-pool.ts';

/** Number of free addresses kept ready at which a probe found nobody: enough for a rack that is switched on at once. */
const stockMax = 256;

/** Number of probes under way in one pool: an Ethernet does not notice so many in half a second. */
const probesMax = 256;

/** Number of clients that may be told to ask again, at once and in each second. In a flood the others get an address that was not probed. */
const waitsMax = 512;
const waitsPerSecond = 16;

/** An address to be probed. The caller must report a verdict, whatever happens. */
export interface WantedProbe {
  readonly pool: string;
  readonly address: Ipv4;
}

export class LeaseProbing {
  private readonly canProbe: (pool: string) => boolean;
  private readonly wanted: WantedProbe[] = [];
  private waits: { readonly tokens: number; readonly at: number } = { tokens: waitsMax, at: 0 };

  /** `canProbe` returns true if there is a way to probe this pool's addresses now. Otherwise they are given unprobed. */
  constructor(canProbe: (pool: string) => boolean) {
    this.canProbe = canProbe;
  }

  /** Returns the probes that became due since the last call. */
  takeWanted(): readonly WantedProbe[] {
    return this.wanted.splice(0);
  }

  /** Takes the next address to be given. Returns `wait` if it is being probed, and undefined if there is none. The caller has to settle the slot. */
  next(pool: PoolAddresses, now: number): Slot | 'wait' | undefined {
    const clean = pool.takeClean(now);
    this.stock(pool, now);
    if (clean !== undefined) return clean;
    const slot = pool.takeFree(now);
    if (slot === undefined) return pool.probing > 0 ? 'wait' : pool.takeHeld();
    if (this.isGood(slot, pool, now) || !this.mayWait(now)) return slot;
    if (!this.probe(slot, pool)) pool.settle(slot, now);
    return 'wait';
  }

  /** Decides if a client may get the free address that it wishes for: `wait` if the address is being probed now, false if it cannot be. */
  check(slot: Slot, pool: PoolAddresses, now: number): boolean | 'wait' {
    if (this.isGood(slot, pool, now)) return true;
    return this.mayWait(now) && this.probe(slot, pool) ? 'wait' : false;
  }

  /** Returns true for an address that need not be probed. */
  isGood(slot: Slot, pool: PoolAddresses, now: number): boolean {
    return !this.canProbe(pool.name) || pool.isClean(slot, now);
  }

  private mayWait(now: number): boolean {
    const tokens = Math.min(waitsMax, this.waits.tokens + ((now - this.waits.at) * waitsPerSecond) / 1000);
    this.waits = { tokens: tokens < 1 ? tokens : tokens - 1, at: now };
    return tokens >= 1;
  }

  /** Probes free addresses until enough are ready. */
  stock(pool: PoolAddresses, now: number): void {
    if (!this.canProbe(pool.name)) return;
    while (pool.cleanCount + pool.probing < stockMax && pool.probing < probesMax) {
      const slot = pool.takeFree(now);
      if (slot === undefined) return;
      if (pool.isClean(slot, now)) pool.keepClean(slot);
      else this.probe(slot, pool);
    }
  }

  private probe(slot: Slot, pool: PoolAddresses): boolean {
    if (pool.probing >= probesMax) return false;
    pool.dequeue(slot);
    slot.isProbing = true;
    pool.probing++;
    this.wanted.push({ pool: pool.name, address: slot.address });
    return true;
  }

  /** Notes the verdict on an address. An address that was found in use must be marked as avoided first. */
  done(slot: Slot, verdict: ProbeVerdict, now: number): void {
    const { pool } = slot;
    slot.isProbing = false;
    pool.probing--;
    if (verdict.kind === 'silent') slot.probedAt = now;
    pool.settle(slot, now);
    const isFree = busyUntil(slot) <= now && slot.heldUntil <= now;
    if (verdict.kind === 'silent' && isFree && pool.allows(slot)) pool.keepClean(slot);
  }
}
