// Chooses which free addresses are probed in advance, so that no client waits for a probe: RFC 2131 2.2 and 3.1.
import type { Ipv4 } from '../../../base/addresses.ts';
import type { ProbeVerdict } from '../../../base/network/probe.ts';
import type { PoolAddresses } from './lease-pool.ts';
import { busyUntil, type Slot } from './lease-pool.ts';

/** Enough probed addresses for a whole rack powering on. */
const maxProbedAhead = 256;

/** The most probes at once in a pool. This many in half a second is negligible on Ethernet. */
const maxConcurrentProbes = 256;

/** Token bucket for clients made to wait for a probe. In a flood the rest get unprobed addresses. */
const maxWaitBurst = 512;
const waitsPerSecond = 16;

/** An address to probe. The caller must always report a result. */
export interface ProbeRequest {
  readonly pool: string;
  readonly address: Ipv4;
}

export class LeaseProbing {
  private readonly canProbe: (pool: string) => boolean;
  private readonly wanted: ProbeRequest[] = [];
  private waits: { readonly tokens: number; readonly at: number } = { tokens: maxWaitBurst, at: 0 };

  /** Addresses are allocated unprobed while `canProbe` returns false for their pool. */
  constructor(canProbe: (pool: string) => boolean) {
    this.canProbe = canProbe;
  }

  /** Returns the probes that became due since the last call. */
  takeWanted(): readonly ProbeRequest[] {
    return this.wanted.splice(0);
  }

  /** Takes the next free address, if any, or returns `wait` during a probe. The caller must requeue the slot. */
  next(pool: PoolAddresses, now: number): Slot | 'wait' | undefined {
    const clean = pool.takeClean(now);
    this.probeAhead(pool, now);
    if (clean !== undefined) return clean;
    const slot = pool.takeFree(now);
    if (slot === undefined) return pool.probing > 0 ? 'wait' : pool.takeHeld();
    if (this.canSkipProbe(slot, pool, now) || !this.mayWait(now)) return slot;
    if (!this.probe(slot, pool)) pool.requeue(slot, now);
    return 'wait';
  }

  /** Checks a requested free address: `wait` if a probe was started, false if none could be. */
  check(slot: Slot, pool: PoolAddresses, now: number): boolean | 'wait' {
    if (this.canSkipProbe(slot, pool, now)) return true;
    return this.mayWait(now) && this.probe(slot, pool) ? 'wait' : false;
  }

  canSkipProbe(slot: Slot, pool: PoolAddresses, now: number): boolean {
    return !this.canProbe(pool.name) || pool.isClean(slot, now);
  }

  private mayWait(now: number): boolean {
    const tokens = Math.min(maxWaitBurst, this.waits.tokens + ((now - this.waits.at) * waitsPerSecond) / 1000);
    this.waits = { tokens: tokens < 1 ? tokens : tokens - 1, at: now };
    return tokens >= 1;
  }

  /** Probes free addresses until enough are ready. */
  probeAhead(pool: PoolAddresses, now: number): void {
    if (!this.canProbe(pool.name)) return;
    while (pool.cleanCount + pool.probing < maxProbedAhead && pool.probing < maxConcurrentProbes) {
      const slot = pool.takeFree(now);
      if (slot === undefined) return;
      if (pool.isClean(slot, now)) pool.keepClean(slot);
      else this.probe(slot, pool);
    }
  }

  private probe(slot: Slot, pool: PoolAddresses): boolean {
    if (pool.probing >= maxConcurrentProbes) return false;
    pool.dequeue(slot);
    slot.isProbing = true;
    pool.probing++;
    this.wanted.push({ pool: pool.name, address: slot.address });
    return true;
  }

  /** Records a probe result. An address in use must be quarantined first. */
  done(slot: Slot, verdict: ProbeVerdict, now: number): void {
    const { pool } = slot;
    slot.isProbing = false;
    pool.probing--;
    if (verdict.kind === 'silent') slot.probedAt = now;
    pool.requeue(slot, now);
    const isFree = busyUntil(slot) <= now && slot.heldUntil <= now;
    if (verdict.kind === 'silent' && isFree && pool.allows(slot)) pool.keepClean(slot);
  }
}
