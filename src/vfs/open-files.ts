// Keeps recently used files open, because NFS has READ and WRITE but no open and close.

import { readSync } from 'node:fs';
import { LRUCache } from 'lru-cache';
import { closeAsync, fsyncAsync, openAsync, readFullyAsync } from '../base/disk/async-fs.ts';
import { DiskQueue, type JobKind } from '../base/disk/disk-queue.ts';
import { RecentlyUsed } from '../base/disk/recently-used.ts';
import { currentCall, NotReady } from '../base/disk/waiting-call.ts';
import { errorMessage, systemCode } from '../base/errors.ts';
import { KeyedQueue } from '../base/serial-queue.ts';
import type { Eventually } from './tree.ts';
import { TreeError } from './tree.ts';

/** Enough for many nodes booting at once, and well below the usual limit of 1024 descriptors. */
const maxOpenFiles = 400;

/** The kernel drops pages much sooner than inodes. */
export const cachedRangeMs = 10_000;

interface OpenFile {
  readonly opening: Promise<number>;
  readonly flags: string | number;
  fd: number | undefined;
  users: number;
  /** The last user closes the file. Closing it earlier would let another file take its descriptor's number. */
  isEvicted: boolean;
  /** The file was written since its last sync began. Once it is closed, the kernel may forget a failure. */
  isDirty: boolean;
}

export type WriteState = Pick<OpenFile, 'isDirty'>;

/** The open files of one disk. */
export class OpenFiles {
  readonly disk: DiskQueue;
  private readonly open: LRUCache<string, OpenFile>;
  private readonly recentRanges = new RecentlyUsed(cachedRangeMs);
  private readonly reading = new Map<string, Promise<unknown>>();
  private readonly closing = new KeyedQueue();
  /** The errors of closing, by key. They indicate lost writes that a later fsync(2) would not report. */
  private readonly failures = new Map<string, unknown>();
  /** The syncs of displaced files. The job that displaced them waits for them, so that they cannot pile up. */
  private readonly displaced: Promise<unknown>[] = [];

  constructor(disk = new DiskQueue(), limit: number = maxOpenFiles) {
    this.disk = disk;
    this.open = new LRUCache({
      max: limit,
      dispose: (file, key, reason) => {
        if (reason === 'evict') this.release(key, file);
      },
    });
  }

  /**
   * Reads from a file that never changes. A range that any node has just read needs no other thread. Throws `NotReady`
   * while another call reads the range, so that nodes that boot together do not each hold a buffer for it.
   */
  readImmutable(key: string, path: Buffer, target: Buffer, offset: number): Eventually<number> {
    const range = `${offset} ${target.length} ${key}`;
    const open = this.open.get(key)?.fd;
    if (open !== undefined && this.recentRanges.has(range))
      return this.recentRanges.use(range, () => readFully(open, target, offset));
    const other = this.reading.get(range);
    if (other !== undefined && currentCall() !== undefined) throw new NotReady(other);
    const read = this.disk.run('read', async () => {
      const count = await this.use(key, path, 'r', (fd) => readFullyAsync(fd, target, offset));
      this.recentRanges.add(range);
      return count;
    });
    const forget = () => this.reading.delete(range);
    this.reading.set(range, read.then(forget, forget));
    return read;
  }

  /** Runs `act` with the descriptor for `key`, and opens `path` if there is none. Call it within a job of `disk`. */
  async use<Result>(
    key: string,
    path: Buffer | string,
    flags: string | number,
    act: (fd: number, file: WriteState) => Promise<Result>,
  ): Promise<Result> {
    const known = this.open.get(key);
    if (known !== undefined && known.fd === undefined && known.flags !== flags) {
      // The pending open may fail where this one would not: a sync does not create the file, but a write does.
      await Promise.allSettled([known.opening]);
      return this.use(key, path, flags, act);
    }
    const file = known ?? {
      opening: openAsync(path, flags, 0o600),
      flags,
      fd: undefined,
      users: 0,
      isEvicted: false,
      isDirty: false,
    };
    const syncs: Promise<unknown>[] = [];
    file.users += 1;
    try {
      if (file.fd === undefined) {
        this.open.set(key, file);
        syncs.push(...this.displaced.splice(0));
        file.fd = await file.opening;
      }
      return await act(file.fd, file);
    } finally {
      file.users -= 1;
      if (file.isEvicted) this.release(key, file);
      else if (file.fd === undefined) this.evict(key);
      for (const synced of [...syncs, ...this.displaced.splice(0)]) await synced;
    }
  }

  /** Syncs a file within `use`. */
  async sync(fd: number, file: WriteState): Promise<void> {
    file.isDirty = false;
    try {
      await fsyncAsync(fd);
    } catch (error) {
      this.disk.losses += 1;
      throw error;
    }
  }

  /** Closes the descriptor for `key` and discards any write error. */
  async forget(key: string): Promise<void> {
    const file = this.open.peek(key);
    if (file !== undefined) file.isDirty = false;
    this.evict(key);
    await this.closing.pending.get(key);
    this.failures.delete(key);
  }

  /** Rejects with the error of closing `key`, once. */
  async check(key: string): Promise<void> {
    await this.closing.pending.get(key);
    const failure = this.failures.get(key);
    if (this.failures.delete(key)) throw failure;
  }

  /** Closes the descriptors of all keys that begin with `prefix`. */
  async close(prefix = ''): Promise<void> {
    for (const key of [...this.open.keys()]) if (key.startsWith(prefix)) this.evict(key);
    for (const [key, closed] of [...this.closing.pending]) if (key.startsWith(prefix)) await closed;
  }

  private evict(key: string): void {
    const file = this.open.peek(key);
    if (file === undefined) return;
    this.open.delete(key);
    this.release(key, file, file.isDirty ? 'sync' : file.flags === 'r' ? 'read' : 'change');
  }

  /** A displaced file is closed at once. As jobs of the disk, closes would fall behind the opens of many nodes. */
  private release(key: string, file: OpenFile, asJob?: JobKind): void {
    file.isEvicted = true;
    const { fd, users, isDirty } = file;
    if (users > 0 || fd === undefined) return;
    const close = () => (isDirty ? fsyncAsync(fd).finally(() => closeAsync(fd)) : closeAsync(fd));
    const closed = (asJob === undefined ? close() : this.disk.run(asJob, close)).catch((error: unknown) => {
      this.disk.losses += 1;
      this.failures.set(key, error);
    });
    void this.closing.run(key, () => closed);
    if (isDirty && asJob === undefined) this.displaced.push(closed);
  }
}

/** Reads until `target` is full or the file ends; returns the number of bytes. */
export function readFully(fd: number, target: Buffer, offset: number): number {
  let done = 0;
  while (done < target.length) {
    const count = readSync(fd, target, done, target.length - done, offset + done);
    if (count === 0) break;
    done += count;
  }
  return done;
}

/** Waits for all syncs, also after one has failed. Rejects with a `TreeError`. */
export async function allDone(syncs: readonly (Promise<void> | undefined)[]): Promise<void> {
  let failure: TreeError | NotReady | undefined;
  const failed = (error: unknown) => {
    failure ??= ioError(error);
  };
  for (const sync of syncs.map((each) => each?.catch(failed))) if (sync !== undefined) await sync;
  if (failure !== undefined) throw failure;
}

/** Converts a system error to a `TreeError`. */
export function ioError(error: unknown): TreeError | NotReady {
  if (error instanceof TreeError || error instanceof NotReady) return error;
  const code = systemCode(error);
  return new TreeError(
    code === 'ENOSPC' ? 'NOSPC' : code === 'EDQUOT' ? 'DQUOT' : code === 'EFBIG' ? 'FBIG' : 'IO',
    errorMessage(error),
    error,
  );
}
