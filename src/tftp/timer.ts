// The one timer of a TFTP transfer. Every ACK sets it anew, so setting it must cost next to nothing.
import type { Clock } from '../base/clock.ts';

/** A timer that lets Node's own timer run on and checks, when that fires, if a later time was set: this spares two list operations a packet. */
export class OneTimer {
  private readonly clock: Clock;
  private readonly onTimeout: () => void;
  private timer: NodeJS.Timeout | undefined;
  private overdue: NodeJS.Immediate | undefined;
  /** Time at which to call `onTimeout`, and time at which Node's timer fires. */
  private deadline = 0;
  private firesAt = 0;
  private lastDelayMs = 0;

  constructor(clock: Clock, onTimeout: () => void) {
    this.clock = clock;
    this.onTimeout = onTimeout;
  }

  /** Sets the timer to run out after so many milliseconds, in place of the time set before. */
  start(after: number): void {
    const now = this.clock.now();
    clearImmediate(this.overdue);
    this.deadline = now + after;
    this.lastDelayMs = after;
    if (this.timer === undefined || this.firesAt > this.deadline) this.schedule(after, now);
  }

  stop(): void {
    clearTimeout(this.timer);
    clearImmediate(this.overdue);
    this.timer = undefined;
  }

  private schedule(after: number, now: number): void {
    clearTimeout(this.timer);
    this.firesAt = now + after;
    this.timer = setTimeout(() => this.handleExpiry(), after);
  }

  private handleExpiry(): void {
    this.timer = undefined;
    const now = this.clock.now();
    const left = Math.min(this.deadline - now, this.lastDelayMs); // the clock may have stepped
    if (left > 0) this.schedule(left, now);
    // Node runs timers before it reads datagrams: after a hiccup of this process, ACKs that have already arrived are read first.
    else this.overdue = setImmediate(this.onTimeout);
  }
}
