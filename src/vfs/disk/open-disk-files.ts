// Caches a disk tree's read and write descriptors.

import { constants, fstatSync } from 'node:fs';
import { readFullyAsync } from '../../base/disk/async-fs.ts';
import type { JobKind } from '../../base/disk/disk-queue.ts';
import { RecentlyUsed } from '../../base/disk/recently-used.ts';
import { NotReady } from '../../base/disk/waiting-call.ts';
import { cachedRangeMs, readFully } from '../open-files.ts';
import type { Eventually } from '../tree.ts';
import { TreeError } from '../tree.ts';
import { DescriptorCache } from './descriptors.ts';
import type { DiskJobs } from './disk-jobs.ts';
import type { Locator } from './locator.ts';
import { withTreeErrors } from './object.ts';
import type { KnownObject } from './object-table.ts';

/** The most open files, for readers and writers separately. */
const maxOpenFiles = 256;

export class OpenDiskFiles {
  readonly readers: DescriptorCache;
  readonly writers: DescriptorCache;
  private readonly recentRanges = new RecentlyUsed(cachedRangeMs);
  private readonly jobs: DiskJobs;
  private readonly locator: Locator;
  /**
   * Must be false on overlayfs, where a read-only descriptor still shows the lower file after a copy-up ("non-standard
   * behavior" in the kernel's overlayfs documentation).
   */
  private readonly keepReaders: boolean;

  constructor(locator: Locator, jobs: DiskJobs, keepReaders: boolean) {
    this.readers = new DescriptorCache(maxOpenFiles, (fd) => jobs.close(fd));
    this.writers = new DescriptorCache(maxOpenFiles, (fd) => jobs.close(fd, true));
    this.jobs = jobs;
    this.locator = locator;
    this.keepReaders = keepReaders;
  }

  /** Reads from a file, in this thread if any node has just read the same. Call it within a tree operation. */
  read(object: KnownObject, target: Buffer, offset: number): Eventually<number> {
    const { storage, queue } = this.jobs;
    if (storage === 'indirect') return this.use(object, 'read', (fd) => readFullyAsync(fd, target, offset));
    // The first read after a change updates the access time, which can wait for the disk.
    const rangeOf = (fd: number) => `${object.id} ${offset} ${target.length} ${fstatSync(fd).ctimeMs}`;
    const open = this.cached(object);
    if (open !== undefined) {
      if (storage === 'memory') return readFully(open, target, offset);
      const range = rangeOf(open);
      if (this.recentRanges.has(range) && !queue.isDroppingPages)
        return this.recentRanges.use(range, () => readFully(open, target, offset));
    }
    const job = async (fd: number) => {
      const count = await queue.using(fd, () => readFullyAsync(fd, target, offset));
      this.recentRanges.add(rangeOf(fd));
      return count;
    };
    return open === undefined ? this.use(object, 'read', job) : this.jobs.run('read', [open], () => job(open));
  }

  /** Runs a job with a descriptor of the file, which is writable for a `change`. Call it within a tree operation. */
  use<Result>(object: KnownObject, kind: JobKind, job: (fd: number) => Promise<Result>): Promise<Result> {
    const { jobs, locator } = this;
    const isWriter = kind === 'change';
    const open = isWriter ? this.cachedFd(object, this.writers) : this.cached(object);
    if (open !== undefined) return jobs.run(kind, [open], () => job(open));
    if (object.kind !== 'file') throw new TreeError(object.kind === 'directory' ? 'ISDIR' : 'INVAL');
    const pathFd = locator.openPath(locator.find(object));
    const result = jobs.run(kind, [pathFd], async () => {
      const fd = await jobs.reopen(pathFd, isWriter ? constants.O_RDWR : constants.O_RDONLY);
      try {
        return await job(fd);
      } finally {
        (isWriter ? this.writers : this.readers).add(object.id, fd);
        if (isWriter || !this.keepReaders) this.readers.forget(object.id);
      }
    });
    jobs.close(pathFd);
    return result;
  }

  /** Returns a cached descriptor, after checking that its file is still in the tree. */
  cached(object: KnownObject): number | undefined {
    return this.cachedFd(object, this.writers) ?? this.cachedFd(object, this.readers);
  }

  private cachedFd(object: KnownObject, files: DescriptorCache): number | undefined {
    const fd = files.get(object.id);
    if (fd === undefined) return undefined;
    if (this.locator.seen.ofCurrentCall.has(object.id)) return fd;
    if (Array.isArray(withTreeErrors(() => this.locator.path(fd)))) return fd;
    try {
      this.locator.find(object, fd);
      return fd;
    } catch (error) {
      if (!(error instanceof NotReady)) this.forget(object);
      throw error;
    }
  }

  forget({ id }: KnownObject): void {
    this.readers.forget(id);
    this.writers.forget(id);
  }
}
