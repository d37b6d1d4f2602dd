// The grace period after a restart, during which only reclaims are granted (C702 11.2).
import type { Ipv4 } from '../../base/addresses.ts';
import type { Timers } from './dependencies.ts';

/** As in Linux lockd: long enough to reclaim thousands of locks. */
export const gracePeriodMs = 50_000;

/** The period is counted in ticks, so that a stalled server does not use it up. */
const ticksPerPeriod = 10;
/** What is left at least after a sign that reclaims are on their way. Linux repeats a call after one tick. */
const ticksAfterProgress = 3;
/** The longest grace period, in ticks. One hung disk or client must not keep all others from locking for longer. */
const maxTicks = 6 * ticksPerPeriod;

export class GracePeriod {
  private readonly timers: Timers;
  private readonly tickMs: number;
  private readonly onEnd: (holders: readonly Ipv4[]) => void;
  /** Clients that held locks before the restart; undefined after the grace period. */
  private holders: ReadonlySet<Ipv4> | undefined;
  /** The holders' calls that wait for a disk, with the number of ticks before each. */
  private readonly waiting = new Map<Promise<void>, number>();
  private ticks = 0;
  private lastTick = ticksPerPeriod;
  private cancelTick: (() => void) | undefined;

  constructor(holders: readonly Ipv4[], timers: Timers, lengthMs: number, onEnd: GracePeriod['onEnd']) {
    this.holders = holders.length > 0 ? new Set(holders) : undefined;
    this.timers = timers;
    this.tickMs = lengthMs / ticksPerPeriod;
    this.onEnd = onEnd;
  }

  get isOver(): boolean {
    return this.holders === undefined;
  }

  /** Returns true if the period still runs for this client. */
  awaits(client: Ipv4): boolean {
    return this.holders?.has(client) ?? false;
  }

  /** Starts the clock, unless it runs. */
  begin(): void {
    if (!this.isOver) this.cancelTick ??= this.timers.after(this.tickMs, () => this.tick());
  }

  /** Gives a holder time for its next reclaim. */
  extendFor(client: Ipv4): void {
    if (this.awaits(client)) this.extend();
  }

  /** Keeps the period from ending while a holder's call, and so its reclaims, wait long for a disk. */
  extendDuring(client: Ipv4, call: Promise<void>): void {
    if (!this.awaits(client)) return;
    this.waiting.set(call, this.ticks);
    void call.then(() => this.waiting.delete(call));
  }

  close(): void {
    this.cancelTick?.();
  }

  /** The current tick has partly passed, and does not count. */
  private extend(): void {
    this.lastTick = Math.min(maxTicks, Math.max(this.lastTick, this.ticks + 1 + ticksAfterProgress));
  }

  private tick(): void {
    const [oldest = this.ticks] = this.waiting.values();
    this.ticks += 1;
    if (oldest < this.ticks - 1) this.extend();
    if (this.ticks < this.lastTick) {
      this.cancelTick = this.timers.after(this.tickMs, () => this.tick());
      return;
    }
    const holders = [...(this.holders ?? [])];
    this.holders = undefined;
    this.onEnd(holders);
  }
}
