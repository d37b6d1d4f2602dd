// Drops a file's cached pages after ext4 has failed to write some, so that later writes reach the disk.
//
// If the first write of a block fails, ext4 leaves its extent marked as unwritten, but not the cached page. Every later
// write to that page, and its fsync(2), then succeeds, and yet the block reads as zeros once the page is gone.
import { type SpawnOptions, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { type BigIntStats, closeSync, fdatasyncSync, fstatSync, openSync } from 'node:fs';
import { hasCode, unlessError } from '../errors.ts';
import { onDisk, runCooperatively, type Steps } from '../steps.ts';
import { fdatasyncAsync } from './async-fs.ts';
import type { WriteFailures } from './write-failures.ts';

/** A file that is forgotten only has its pages dropped again. */
const maxKnownFiles = 10_000;

/** A sync that fails with one of these leaves the pages clean. */
const writeErrors = ['EIO', 'ENOSPC', 'EDQUOT'];

/** Guards the writes to one file system. */
export class FailedPages {
  private readonly failures: Pick<WriteFailures, 'mark'>;
  private readonly drop: (fd: number) => Promise<void>;
  private mark: string | undefined;
  /** The drops since the last failure, by inode. */
  private readonly drops = new Map<bigint, Promise<void>>();
  /** The writes that are under way, with their inode if it was looked up. */
  private readonly writes = new Map<Promise<void>, bigint | undefined>();

  constructor(failures: Pick<WriteFailures, 'mark'>, drop = (fd: number) => runCooperatively(droppingPages(fd))) {
    this.failures = failures;
    this.drop = drop;
  }

  /** Runs a write to the open file, once that has no page of an earlier failure. A later one is reported to `fd`. */
  async writing(fd: number, write: () => Promise<void>): Promise<void> {
    const mark = this.failures.mark();
    if (mark !== this.mark || this.drops.size > maxKnownFiles) this.drops.clear();
    this.mark = mark;
    const file = mark === undefined ? undefined : fstatSync(fd, { bigint: true });
    const written = file === undefined ? write() : (this.drops.get(file.ino) ?? this.startDrop(fd, file)).then(write);
    this.writes.set(written, file?.ino);
    await written.finally(() => this.writes.delete(written));
  }

  private startDrop(fd: number, { ino, size }: BigIntStats): Promise<void> {
    // A write that is under way could make a page dirty again, and the kernel drops only clean ones.
    const earlier = [...this.writes].filter(([, file = ino]) => file === ino).map(([write]) => write);
    const dropped = size === 0n ? Promise.resolve() : Promise.allSettled(earlier).then(() => this.drop(fd));
    this.drops.set(ino, dropped);
    dropped.catch(() => this.drops.delete(ino));
    return dropped;
  }
}

/** Writes a file's dirty pages and drops all. Data that the disk refuses is then gone. */
export function* droppingPages(fd: number): Steps {
  // With a descriptor of its own, this leaves a failure for the sync of `fd` to report.
  const own = openSync(`/proc/self/fd/${fd}`, 'r');
  try {
    yield* onDisk<unknown>(
      () => unlessError(writeErrors, () => fdatasyncSync(own)),
      () => fdatasyncAsync(own).catch((error: unknown) => hasCode(error, writeErrors) || Promise.reject(error)),
    );
    // Node.js has no posix_fadvise(2). dd gets the descriptor, since /proc may hide those of this process from it.
    const args = ['if=/dev/stdin', 'iflag=nocache', 'count=0', 'status=none'];
    const options: SpawnOptions = { stdio: [own, 'ignore', 'inherit'] };
    const status = yield* onDisk(
      () => spawnSync('dd', args, options).status,
      async () => (await once(spawn('dd', args, options), 'exit'))[0],
    );
    if (status !== 0) throw new Error("dd could not drop a file's cached pages after a write error of its disk");
  } finally {
    closeSync(own);
  }
}
