// Keeps the owners of files in a disk tree to their quotas, on any file system. docs/images/shared-paths.md, "Quotas"
// Each change by a client is counted as it is made. A count of all files now and then finds what programs of the server have changed.
import { type BigIntStats, fstatSync } from 'node:fs';
import type { Clock } from '../../base/clock.ts';
import { sentence } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { TreeError } from '../tree.ts';
import { bytesOf, countUsage } from './owner-usage.ts';

/** Returns the bytes that each owner may have, by uid. Other owners have no limit. */
export type OwnerLimits = () => ReadonlyMap<number, number>;

/** Age at which all files are counted again, in milliseconds: when somebody writes, when somebody is refused, and after a count that failed. */
const countAge = { writing: 3_600_000, refused: 10_000, failed: 60_000 };
/** Factor by which the pause after a count is at least longer than that count, so that a large tree is not read all the time. */
const pauseFactor = 10;

type Counted = Pick<BigIntStats, 'uid' | 'blocks' | 'isDirectory'>;

export interface OwnerQuotasOptions {
  readonly directory: string;
  readonly limits: OwnerLimits;
  readonly clock: Clock;
  readonly log: Log | undefined;
}

export class OwnerQuotas {
  private readonly options: OwnerQuotasOptions;
  private used = new Map<number, number>();
  /** Changes since the running count began; undefined if none runs. */
  private meanwhile: Map<number, number> | undefined;
  private last = { endedAt: Number.NEGATIVE_INFINITY, took: 0, hasFailed: false };
  /** Owners who were refused and have not been below half of their quota since. The log has named them. */
  private readonly told = new Set<number>();
  private readonly closing = new AbortController();
  /** Settles when the last count has ended. */
  counted: Promise<void> = Promise.resolve();

  constructor(options: OwnerQuotasOptions) {
    this.options = options;
    if (this.isOn()) this.countIfOlder(countAge.writing);
  }

  /** Throws DQUOT if this owner may not have `bytes` more. */
  check(uid: number, bytes: number): void {
    const { limits, log, directory } = this.options;
    const quota = limits().get(uid);
    if (quota === undefined || bytes === 0) return;
    const used = this.used.get(uid) ?? 0;
    const isOver = used + bytes > quota;
    this.countIfOlder(isOver ? countAge.refused : countAge.writing);
    if (!isOver) return;
    if (!this.told.has(uid)) log?.('warn', 'quota.reached', { directory, uid, used, quota });
    this.told.add(uid);
    throw new TreeError('DQUOT', `${quota} bytes are all that user ${uid} may have`);
  }

  /** Runs `act`, which changes the object behind `fd`. Throws DQUOT instead if the owner may not have the bytes that `growth` expects. */
  changing<Result>(fd: number, growth: (before: BigIntStats) => number, act: () => Result): Result {
    if (!this.isOn()) return act();
    const before = fstatSync(fd, { bigint: true });
    this.check(Number(before.uid), growth(before));
    try {
      return act();
    } finally {
      this.add(before, -1);
      this.add(fstatSync(fd, { bigint: true }), 1);
    }
  }

  /** Counts an object that was made, or takes one off that is gone. */
  add(stat: Counted, sign: 1 | -1): void {
    if (!this.isOn()) return;
    const [uid, bytes] = [Number(stat.uid), sign * bytesOf(stat.blocks, stat.isDirectory())];
    for (const sums of [this.used, this.meanwhile]) sums?.set(uid, (sums.get(uid) ?? 0) + bytes);
  }

  close(): Promise<void> {
    this.closing.abort();
    return this.counted;
  }

  /** Returns false if nobody has a quota. Nothing is counted then, so the sums are of no use later. */
  private isOn(): boolean {
    if (this.options.limits().size > 0) return true;
    this.last.endedAt = Number.NEGATIVE_INFINITY;
    this.used.clear();
    return false;
  }

  private countIfOlder(age: number): void {
    const pause = Math.max(this.last.hasFailed ? Math.min(age, countAge.failed) : age, pauseFactor * this.last.took);
    if (this.meanwhile === undefined && Math.abs(this.options.clock.now() - this.last.endedAt) >= pause) this.counted = this.count();
  }

  private async count(): Promise<void> {
    const { directory, limits, clock, log } = this.options;
    const began = clock.now();
    const meanwhile = new Map<number, number>();
    this.meanwhile = meanwhile;
    let hasFailed = true;
    try {
      const used = await countUsage(directory, this.closing.signal);
      // find may have seen a change or not, so the sums are made too large rather than too small: a refusal leads to the next count.
      for (const [uid, bytes] of meanwhile) used.set(uid, (used.get(uid) ?? 0) + Math.max(0, bytes));
      this.used = used;
      hasFailed = false;
      for (const uid of this.told) if ((used.get(uid) ?? 0) < (limits().get(uid) ?? 0) / 2) this.told.delete(uid);
    } catch (error) {
      if (!this.closing.signal.aborted) log?.('error', 'quota.uncounted', { directory, error: sentence(error) });
    }
    this.meanwhile = undefined;
    this.last = { endedAt: clock.now(), took: clock.now() - began, hasFailed };
  }
}
