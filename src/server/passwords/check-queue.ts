// Runs password checks one at a time, so that they take at most one CPU. Their sources take turns.
import { SerialQueue } from '../../base/serial-queue.ts';

/** The most checks that wait for one source. More would let one source delay its own users for long. */
const maxWaitingPerSource = 16;

export class CheckQueue {
  private readonly turns = new SerialQueue();
  private readonly sources = new Map<string, { last: Promise<unknown>; waiting: number }>();

  /** Returns undefined if the source has too many checks waiting. */
  add<Result>(name: string, check: () => Promise<Result>): Promise<Result> | undefined {
    const source = this.sources.get(name) ?? { last: Promise.resolve(), waiting: 0 };
    if (source.waiting >= maxWaitingPerSource) return undefined;
    this.sources.set(name, source);
    source.waiting++;
    const result = source.last.then(() => this.turns.run(check));
    source.last = Promise.allSettled([result]).then(() => {
      if (--source.waiting === 0) this.sources.delete(name);
    });
    return result;
  }
}
