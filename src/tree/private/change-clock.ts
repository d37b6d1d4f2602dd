// Gives each change of a tree a time of its own.
import type { Clock } from '../../base/clock.ts';
import { fromMilliseconds, isLater, nextTime } from '../timestamp.ts';
import type { Timestamp } from '../tree.ts';

export class ChangeClock {
  private readonly clock: Clock;
  /** The latest time that was given to a change. */
  private last: Timestamp = { seconds: Number.NEGATIVE_INFINITY, nanoseconds: 0 };

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /**
   * Returns a time later than that of the last change, because clients would take two changes at the same time for one. If the clock was set back by more
   * than a second, follows the clock.
   */
  now(): Timestamp {
    const now = fromMilliseconds(this.clock.now());
    const wasSetBack = this.last.seconds - now.seconds > 1;
    this.last = isLater(now, this.last) || wasSetBack ? now : nextTime(this.last);
    return this.last;
  }

  /** Returns the times of an object whose bytes are changed now. */
  modified(): { readonly mtime: Timestamp; readonly ctime: Timestamp } {
    const now = this.now();
    return { mtime: now, ctime: now };
  }

  /** Returns the time that a client asks for. */
  chosen(time: Timestamp | 'now' | undefined): Timestamp | undefined {
    return time === 'now' ? this.now() : time;
  }
}
