// Runs the work for one file system in libuv's thread pool, of which it gets only a part. So a disk that hangs leaves
// threads for the others (src/base/disk/README.md).
import { existsSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { writeFullyAsync } from './async-fs.ts';
import { type DiskFailure, failureKindOf } from './disk-failure.ts';
import type { DiskFigures } from './disk-load.ts';
import { DiskLoad } from './disk-load.ts';
import { FailedPages } from './failed-pages.ts';
import { FairQueue } from './fair-queue.ts';
import type { Requester } from './waiting-call.ts';
import { currentCall, outsideCall, ownWork } from './waiting-call.ts';
import { WriteFailures } from './write-failures.ts';

/** Each kind of job has threads of its own, so that a frozen file system can still be read. */
export type JobKind = 'read' | 'change' | 'sync';

export interface DiskReport extends DiskFigures {
  readonly device: string;
  /** The served directories on this file system. */
  readonly directories: readonly string[];
  /** The time for which the disk has finished no job of some kind; 0 unless that is unusually long. */
  readonly stalledSeconds: number;
}

const libuvDefaultThreads = 4;

function queueWith(shareOfPool: number, contendedDepth = Number.POSITIVE_INFINITY): FairQueue {
  const pool = Number(process.env['UV_THREADPOOL_SIZE']) || libuvDefaultThreads;
  return new FairQueue({
    threads: Math.max(2, Math.floor(pool * shareOfPool)),
    contendedDepth,
    now: () => performance.now(),
  });
}

export class DiskQueue {
  readonly directories = new Set<string>();
  /**
   * Counts the failures after which written data may be missing from the disk. The kernel reports each only once, and
   * the next sync succeeds (fsync(2)). So a sync proves a write only if this count has not changed since before it.
   */
  losses = 0;
  /** The last failure, until somebody finds that the disk works again. */
  failure: DiskFailure | undefined;
  /** Syncs are not held back under contention, since the file system merges those that run together. */
  private readonly queues = { read: queueWith(0.2, 4), change: queueWith(0.1), sync: queueWith(0.15) };
  private readonly load = new DiskLoad();
  private readonly failedPages: FailedPages | undefined;

  constructor(device?: bigint) {
    this.failedPages = device === undefined ? undefined : new FailedPages(new WriteFailures(device));
  }

  /** Runs a job, which must make one file system call at a time and never wait for another job. */
  run<Result>(
    kind: JobKind,
    job: () => Promise<Result>,
    { client, uid }: Requester = currentCall()?.requester ?? ownWork,
  ): Promise<Result> {
    const result = this.load.measure(client, (onStart) =>
      this.queues[kind].run(`${client} ${uid}`, () => {
        onStart();
        return outsideCall(job);
      }),
    );
    return result.catch((error: unknown) => {
      this.noteError(error, kind);
      throw error;
    });
  }

  /** Remembers the error if the disk is at fault. */
  noteError(error: unknown, job: JobKind): void {
    const kind = failureKindOf(error);
    if (kind !== undefined) this.failure = { kind, isOfRead: job === 'read', atMs: performance.now() };
  }

  /** Writes to a file that may have been written before. Call it within a job. */
  write(fd: number, bytes: Buffer, offset: number): Promise<void> {
    const write = () => writeFullyAsync(fd, bytes, offset);
    return this.failedPages?.writing(fd, write) ?? write();
  }

  /** Runs a read or truncation of a file that `write` may change. Call it within a job. */
  using<Result>(fd: number, call: () => Promise<Result>): Promise<Result> {
    return this.failedPages?.using(fd, call) ?? call();
  }

  /** While this is true, even cached data must be read by `using`. */
  get isDroppingPages(): boolean {
    return this.failedPages?.isDropping === true;
  }

  isStalled(kind: JobKind): boolean {
    return this.queues[kind].stalledForMs > 0;
  }

  report(): Omit<DiskReport, 'device'> {
    const stalledMs = Math.max(...Object.values(this.queues).map((queue) => queue.stalledForMs));
    return {
      ...this.load.figures(),
      directories: [...this.directories],
      stalledSeconds: stalledMs / 1000,
    };
  }
}

/** The queues by device number. They belong to the process, like the thread pool. */
const disks = new Map<bigint, DiskQueue>();

/** Returns the queue of the file system that holds `directory`, or would hold it. */
export function diskOf(directory: string): DiskQueue {
  const device = deviceOf(directory);
  const disk = disks.getOrInsertComputed(device, () => new DiskQueue(device));
  disk.directories.add(directory);
  return disk;
}

function deviceOf(path: string): bigint {
  return existsSync(path) ? statSync(path, { bigint: true }).dev : deviceOf(dirname(path));
}

export function diskQueues(): ReadonlyMap<bigint, DiskQueue> {
  return disks;
}

export function diskReports(): DiskReport[] {
  return [...disks].map(([device, disk]) => ({ device: String(device), ...disk.report() }));
}
