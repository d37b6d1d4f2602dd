// Drops a file's cached pages after ext4 has failed to write some, so that later writes reach the disk.
//
// If the first write of a block fails, ext4 leaves its extent marked as unwritten, but not the cached page. Every later
// write to that page, and its fsync(2), then succeeds, and yet the block reads as zeros once the page is gone.
import { type SpawnOptions, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { type BigIntStats, fdatasyncSync, fstatSync } from 'node:fs';
import { hasCode, unlessError } from '../errors.ts';
import { openDescriptor } from '../files/descriptor.ts';
import { onDisk, runCooperatively, type Steps } from '../steps.ts';
import { fdatasyncAsync } from './async-fs.ts';
import type { WriteFailures } from './write-failures.ts';

/** A file that is forgotten only has its pages dropped again. */
const maxKnownFiles = 10_000;

/** A sync that fails with one of these leaves the pages clean. */
const writeErrors = ['EIO', 'ENOSPC', 'EDQUOT'];

const inodeOf = (fd: number) => fstatSync(fd, { bigint: true }).ino;

/** Guards the files of one file system. */
export class FailedPages {
  private readonly failures: Pick<WriteFailures, 'mark'>;
  private readonly drop: (fd: number) => Promise<void>;
  private mark: string | undefined;
  /** The drops since the last failure, by inode. */
  private readonly drops = new Map<bigint, Promise<void>>();
  /** The latest unfinished drop of each inode. */
  private readonly running = new Map<bigint, Promise<void>>();
  /** The calls that are under way, with their descriptors. */
  private readonly calls = new Map<Promise<unknown>, number>();

  constructor(failures: Pick<WriteFailures, 'mark'>, drop = (fd: number) => runCooperatively(droppingPages(fd))) {
    this.failures = failures;
    this.drop = drop;
  }

  get isDropping(): boolean {
    return this.running.size > 0;
  }

  /** Runs a write to the open file, once that has no page of an earlier failure. A later one is reported to `fd`. */
  async writing(fd: number, write: () => Promise<void>): Promise<void> {
    const mark = this.failures.mark();
    if (mark !== this.mark || this.drops.size > maxKnownFiles) this.drops.clear();
    this.mark = mark;
    if (mark === undefined) return await this.track(write(), fd);
    const file = fstatSync(fd, { bigint: true });
    return await this.track((this.drops.get(file.ino) ?? this.startDrop(fd, file)).then(write), fd);
  }

  /** Runs a read or truncation, but not during a drop: the kernel keeps a page that is in use or dirty. */
  async using<Result>(fd: number, call: () => Promise<Result>): Promise<Result> {
    const drop = this.isDropping ? this.running.get(inodeOf(fd)) : undefined;
    return await this.track(drop === undefined ? call() : drop.then(call, call), fd);
  }

  private track<Result>(call: Promise<Result>, fd: number): Promise<Result> {
    this.calls.set(call, fd);
    return call.finally(() => this.calls.delete(call));
  }

  private startDrop(fd: number, { ino, size }: BigIntStats): Promise<void> {
    const earlier = [...this.calls].filter(([, used]) => inodeOf(used) === ino).map(([call]) => call);
    const dropped = size === 0n ? Promise.resolve() : Promise.allSettled(earlier).then(() => this.drop(fd));
    this.drops.set(ino, dropped);
    this.running.set(ino, dropped);
    void dropped
      .catch(() => this.drops.delete(ino))
      .then(() => this.running.get(ino) === dropped && this.running.delete(ino));
    return dropped;
  }
}

/** Writes a file's dirty pages and drops all. Data that the disk refuses is then gone. */
export function* droppingPages(fd: number): Steps {
  // With a descriptor of its own, this leaves a failure for the sync of `fd` to report.
  using own = openDescriptor(`/proc/self/fd/${fd}`, 'r');
  yield* onDisk<unknown>(
    () => unlessError(writeErrors, () => fdatasyncSync(own.fd)),
    () => fdatasyncAsync(own.fd).catch((error: unknown) => hasCode(error, writeErrors) || Promise.reject(error)),
  );
  // A service that is being stopped has its children killed, but must not fail its last writes for that.
  const first = yield* runDd(own.fd);
  const status = typeof first === 'string' ? yield* runDd(own.fd) : first;
  if (status !== 0) throw new Error(`dd ended with ${status}, and has not dropped a file's cached pages`);
}

/**
 * Calls posix_fadvise(2), which Node.js lacks, and returns the exit status or signal. dd gets the descriptor itself,
 * since /proc may hide those of this process from it.
 */
function runDd(fd: number): Steps<number | string | null> {
  const args = ['if=/dev/stdin', 'iflag=nocache', 'count=0', 'status=none'];
  const options: SpawnOptions = { stdio: [fd, 'ignore', 'inherit'] };
  const blocking = () => {
    const { error, status, signal } = spawnSync('dd', args, options);
    if (error !== undefined) throw error;
    return status ?? signal;
  };
  return onDisk(blocking, () => once(spawn('dd', args, options), 'exit').then(([status, signal]) => status ?? signal));
}
