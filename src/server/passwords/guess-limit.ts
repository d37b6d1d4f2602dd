// Limits wrong passwords: a few at once, then one a minute.
import type { Clock } from '../../base/clock.ts';

const freeGuesses = 5;
const guessIntervalMs = 60_000;

export class GuessLimit {
  private readonly clock: Clock;
  /** When all of a key's wrong guesses will be forgiven, in the order of the last guess. */
  private readonly forgivenAt = new Map<string, number>();

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Returns 0 if a guess is allowed now. */
  waitMs(key: string): number {
    const debtMs = (this.forgivenAt.get(key) ?? 0) - this.clock.now();
    // More is possible only if the clock was set back.
    if (debtMs > freeGuesses * guessIntervalMs) this.reset(key);
    else if (debtMs > 0) return Math.max(0, debtMs - (freeGuesses - 1) * guessIntervalMs);
    return 0;
  }

  countWrong(key: string): void {
    const now = this.clock.now();
    const time = Math.max(now, this.forgivenAt.get(key) ?? 0) + guessIntervalMs;
    this.forgivenAt.delete(key);
    this.forgivenAt.set(key, time);
    for (const [oldest, forgivenAt] of this.forgivenAt) {
      if (forgivenAt > now) break;
      this.forgivenAt.delete(oldest);
    }
  }

  reset(key: string): void {
    this.forgivenAt.delete(key);
  }
}
