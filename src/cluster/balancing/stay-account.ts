// Weighs what one stay of an adopted process costs its home against what it saves there. All times are milliseconds of
// CPU time, except `now`. See docs/jobs/adoption.md.

/** A stay pays if it costs the home less than this share of the time used away, which includes the guest's overhead. */
export const maxHomeShare = 0.7;
/** Less activity than this says nothing about a stay. */
const minSampleMs = 150;
/** A deputy uses up to this share of a CPU for a process that only waits. */
const idleDeputyCpus = 0.02;
/** A stay may lose this part of its gain in a phase of many system calls, up to a limit. */
const tolerance = { shareOfGain: 0.25, maxMs: 10_000 };

/** The totals of a stay. `homeMs` includes the departure, and at last the return. */
export interface StayTimes {
  readonly homeMs: number;
  readonly awayMs: number;
}

export class StayAccount {
  readonly departureMs: number;
  times: StayTimes;
  /** The CPU time that the stay has saved its home so far. It begins negative. */
  gainMs: number;
  private bestGainMs: number;
  private updatedAt: number;

  constructor(departureMs: number, now: number) {
    this.departureMs = departureMs;
    this.times = { homeMs: departureMs, awayMs: 0 };
    this.gainMs = -departureMs;
    this.bestGainMs = -departureMs;
    this.updatedAt = now;
  }

  update(times: StayTimes, now: number): void {
    const costMs = Math.max(0, times.homeMs - this.times.homeMs - idleDeputyCpus * (now - this.updatedAt));
    this.gainMs += maxHomeShare * (times.awayMs - this.times.awayMs) - costMs;
    this.bestGainMs = Math.max(this.bestGainMs, this.gainMs);
    this.times = times;
    this.updatedAt = now;
  }

  /** True if the stay is earning back its departure. */
  get isGaining(): boolean {
    return this.gainMs + this.departureMs >= minSampleMs / 2;
  }

  /** True if it has lately lost more than a return would cost. */
  get isLosing(): boolean {
    const toleratedMs = Math.min(tolerance.maxMs, tolerance.shareOfGain * this.bestGainMs);
    return this.bestGainMs - this.gainMs > Math.max(minSampleMs, this.departureMs, toleratedMs);
  }
}
