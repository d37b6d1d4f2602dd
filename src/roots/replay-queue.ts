// Opens private trees one after the other, in the order of their nodes' calls. After a restart all nodes call at once,
// and if their replays took turns, each node would wait for all of them.
import { type DiskWait, runCooperatively, type Steps } from '../base/steps.ts';

/** Trees of similar size wait in one line, so that a small one never waits for large ones. */
const smallestLineBytes = 128 * 1024;
const lineGrowthFactor = 8;

/** The replays that run at once in a line. With two, one has the CPU while the other waits for the disk. */
const placesPerLine = 2;

/** A replay that has waited this long for one job of the disk gives up its place, and goes on beside the others. */
const maxDiskWaitMs = 1000;

class Line {
  private taken = 0;
  private readonly waiting: (() => void)[] = [];

  /** Resolves with a function that frees the place, and may be called more than once. */
  async enter(): Promise<() => void> {
    if (this.taken < placesPerLine) this.taken += 1;
    else await new Promise<void>((resolve) => this.waiting.push(resolve));
    let hasLeft = false;
    return () => {
      if (hasLeft) return;
      hasLeft = true;
      const next = this.waiting.shift();
      if (next === undefined) this.taken -= 1;
      else next();
    };
  }
}

export class ReplayQueue {
  private readonly lines: Line[] = [];

  /** Calls `replay` when it is the tree's turn. `schedule` runs its waits for the disk. */
  async run<Result>(
    journalBytes: number,
    replay: () => Steps<Result>,
    schedule: (wait: DiskWait) => Promise<void>,
  ): Promise<Result> {
    const leave = await this.lineFor(journalBytes).enter();
    try {
      return await runCooperatively(replay(), (wait) => {
        const timer = setTimeout(leave, maxDiskWaitMs);
        return schedule(wait).finally(() => clearTimeout(timer));
      });
    } finally {
      leave();
    }
  }

  private lineFor(journalBytes: number): Line {
    let index = 0;
    for (let limit = smallestLineBytes; journalBytes > limit; limit *= lineGrowthFactor) index += 1;
    const line = this.lines[index] ?? new Line();
    this.lines[index] = line;
    return line;
  }
}
