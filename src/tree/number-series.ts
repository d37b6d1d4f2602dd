// Tells apart objects that got the same number, which happens when an older copy of a farm is served. docs/architecture.md
import { randomInt } from 'node:crypto';
import type { ObjectId } from './tree.ts';

/** File handles have 24 bits for a series. */
const seriesLimit = 1 << 24;

/** The numbers from `next` on belong to `series`. */
export interface SeriesStart {
  readonly next: ObjectId;
  readonly series: number;
}

export function isSeries(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value > 0 && value < seriesLimit;
}

/**
 * Nothing on the disk tells a snapshot that was put back from a restart. So each time a tree is opened again, its new numbers belong to a new, random series,
 * which is in their file handles. The numbers before the first start belong to series 0.
 */
export class NumberSeries {
  private readonly ascending: SeriesStart[] = [];

  get starts(): readonly SeriesStart[] {
    return [...this.ascending];
  }

  /** Begins a new series at the least number that was never given. The caller records it in the journal, no later than its first object. */
  begin(next: ObjectId): SeriesStart {
    const start = { next, series: randomInt(1, seriesLimit) };
    this.add(start);
    return start;
  }

  /** Adds a start. It replaces a series in which no number was given. */
  add({ next, series }: SeriesStart): void {
    while ((this.ascending.at(-1)?.next ?? -1) >= next) this.ascending.pop();
    this.ascending.push({ next, series });
  }

  of(id: ObjectId): number {
    let [low, high] = [0, this.ascending.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.ascending[middle]?.next ?? 0) <= id) low = middle + 1;
      else high = middle;
    }
    return low === 0 ? 0 : (this.ascending[low - 1]?.series ?? 0);
  }
}
