// Enforces per-owner quotas in a disk tree, on any file system (docs/images/shared-paths.md, "Quotas"). Client changes
// are accounted immediately; a periodic full scan picks up changes made directly on the server.
import { type BigIntStats, fstatSync } from 'node:fs';
import type { Clock } from '../../base/clock.ts';
import { errorMessage } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { hasRoom } from '../private/quota.ts';
import { type Space, TreeError } from '../tree.ts';
import { chargedBytes, countUsage } from './owner-usage.ts';

/** Returns byte limits by uid. Unlisted users are unlimited. */
export type OwnerLimits = () => ReadonlyMap<number, number>;

/** Scan age that triggers a rescan: on a write, on a refused write, and after a failed scan. */
const rescanAgeMs = { writing: 3_600_000, refused: 10_000, failed: 60_000 };
/** Wait at least this multiple of the last scan's duration, so a large tree is not scanned constantly. */
const pauseFactor = 10;
/** The same for scans that no write waits for. */
const idlePauseFactor = 100;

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
  /** The expected growth of the changes in progress, by uid. */
  private readonly reserved = new Map<number, number>();
  /** Undefined when no scan is running. */
  private changesDuringScan: Map<number, number> | undefined;
  private last = { endedAt: Number.NEGATIVE_INFINITY, took: 0, hasFailed: false };
  /** Users already logged as over quota. Cleared when they drop below half of it. */
  private readonly warnedUids = new Set<number>();
  /** The size of each user's last refused change, until there is room again. */
  private readonly refusedBytes = new Map<number, number>();
  private readonly closing = new AbortController();
  /** Resolves when the latest scan ends. */
  counted: Promise<void> = Promise.resolve();

  constructor(options: OwnerQuotasOptions) {
    this.options = options;
    if (this.isEnabled()) this.rescanIfOlder(rescanAgeMs.writing);
  }

  /** Counts `bytes` as used until the returned function is called. Throws DQUOT if they would exceed the quota. */
  reserve(uid: number, bytes: number): () => void {
    const add = (more: number) => {
      const sum = (this.reserved.get(uid) ?? 0) + more;
      if (sum === 0) this.reserved.delete(uid);
      else this.reserved.set(uid, sum);
    };
    this.check(uid, bytes);
    add(bytes);
    return () => add(-bytes);
  }

  private check(uid: number, bytes: number): void {
    const { limits, log, directory } = this.options;
    const quota = limits().get(uid);
    if (quota === undefined || bytes === 0) return;
    const used = this.used.get(uid) ?? 0;
    const isOver = used + (this.reserved.get(uid) ?? 0) + bytes > quota;
    this.rescanIfOlder(isOver ? rescanAgeMs.refused : rescanAgeMs.writing);
    if (!isOver) return;
    if (!this.warnedUids.has(uid)) log?.('warn', 'quota.reached', { directory, uid, used, quota });
    this.warnedUids.add(uid);
    this.refusedBytes.set(uid, bytes + (this.reserved.get(uid) ?? 0));
    throw new TreeError('DQUOT', `user ${uid} has reached the quota of ${quota} bytes`);
  }

  /** Returns the part of the disk's space that a user may have, which df(1) and file managers then show. */
  within(disk: Space, uid: number): Space {
    const quota = this.options.limits().get(uid);
    if (quota === undefined) return disk;
    this.rescanIfOlder(rescanAgeMs.writing);
    const left = Math.max(0, quota - (this.used.get(uid) ?? 0));
    return { ...disk, totalBytes: Math.min(disk.totalBytes, quota), freeBytes: Math.min(disk.freeBytes, left) };
  }

  /** Takes over a refusal of an earlier process, once the usage is known by which to judge it. */
  async recallRefusal(uid: number, bytes: number): Promise<void> {
    await this.counted;
    this.refusedBytes.getOrInsert(uid, bytes);
  }

  /** Returns the users who were refused a change and still have no room. */
  fullUsers(): readonly { readonly uid: number; readonly quota: number; readonly refusedBytes: number }[] {
    const full = [...this.refusedBytes].flatMap(([uid, bytes]) => {
      const quota = this.options.limits().get(uid);
      if (quota !== undefined && !hasRoom(quota - (this.used.get(uid) ?? 0), bytes))
        return { uid, quota, refusedBytes: bytes };
      this.refusedBytes.delete(uid);
      return [];
    });
    // Their files may be deleted on the server.
    if (full.length > 0) this.rescanIfOlder(Math.max(rescanAgeMs.refused, idlePauseFactor * this.last.took));
    return full;
  }

  /** Runs `act` and accounts for its change to `fd`. Throws DQUOT first if the expected `growth` exceeds the quota. */
  async changing<Result>(
    fd: number,
    growth: (before: BigIntStats) => number,
    act: () => Promise<Result>,
  ): Promise<Result> {
    if (!this.isEnabled()) return act();
    const before = fstatSync(fd, { bigint: true });
    const release = this.reserve(Number(before.uid), growth(before));
    try {
      return await act();
    } finally {
      release();
      this.add(before, -1);
      this.add(fstatSync(fd, { bigint: true }), 1);
    }
  }

  /** Accounts for a created (1) or removed (-1) object. */
  add(stat: Counted, sign: 1 | -1): void {
    this.charge(Number(stat.uid), sign * chargedBytes(stat.blocks, stat.isDirectory()));
  }

  charge(uid: number, bytes: number): void {
    if (!this.isEnabled()) return;
    for (const sums of [this.used, this.changesDuringScan]) sums?.set(uid, (sums.get(uid) ?? 0) + bytes);
  }

  close(): Promise<void> {
    this.closing.abort();
    return this.counted;
  }

  /** Without quotas nothing is tracked, so this also discards the totals. */
  private isEnabled(): boolean {
    if (this.options.limits().size > 0) return true;
    this.last.endedAt = Number.NEGATIVE_INFINITY;
    this.used.clear();
    return false;
  }

  private rescanIfOlder(age: number): void {
    const pause = Math.max(this.last.hasFailed ? Math.min(age, rescanAgeMs.failed) : age, pauseFactor * this.last.took);
    if (this.changesDuringScan === undefined && Math.abs(this.options.clock.now() - this.last.endedAt) >= pause)
      this.counted = this.rescan();
  }

  private async rescan(): Promise<void> {
    const { directory, limits, clock, log } = this.options;
    const startedAt = clock.now();
    const changesDuringScan = new Map<number, number>();
    this.changesDuringScan = changesDuringScan;
    let hasFailed = true;
    try {
      const used = await countUsage(directory, this.closing.signal);
      // find may have missed concurrent changes. Err on the high side, since a refusal triggers another scan.
      for (const [uid, bytes] of changesDuringScan) used.set(uid, (used.get(uid) ?? 0) + Math.max(0, bytes));
      this.used = used;
      hasFailed = false;
      for (const uid of this.warnedUids)
        if ((used.get(uid) ?? 0) < (limits().get(uid) ?? 0) / 2) this.warnedUids.delete(uid);
    } catch (error) {
      if (!this.closing.signal.aborted) log?.('error', 'quota.uncounted', { directory, error: errorMessage(error) });
    }
    this.changesDuringScan = undefined;
    this.last = { endedAt: clock.now(), took: clock.now() - startedAt, hasFailed };
  }
}
