// Caches a disk tree's read and write descriptors.
import { closeSync, constants, fstatSync } from 'node:fs';
import { TreeError } from '../tree.ts';
import { DescriptorCache, openPathAt, reopen, staleError } from './descriptors.ts';
import type { Locator } from './locator.ts';
import { withTreeErrors } from './object.ts';
import type { KnownObject } from './object-table.ts';

/** Applies to readers and writers separately. */
const maxOpenFiles = 256;

export class OpenDiskFiles {
  readonly readers = new DescriptorCache(maxOpenFiles);
  readonly writers = new DescriptorCache(maxOpenFiles);
  private readonly locator: Locator;
  /**
   * Must be false on overlayfs, where a read-only descriptor still shows the lower file after a copy-up ("non-standard
   * behavior" in the kernel's overlayfs documentation).
   */
  private readonly keepReaders: boolean;

  constructor(locator: Locator, keepReaders: boolean) {
    this.locator = locator;
    this.keepReaders = keepReaders;
  }

  /** The descriptor is valid until the tree operation ends. */
  forReading(object: KnownObject): number {
    const open = this.cachedFd(object, this.writers) ?? this.cachedFd(object, this.readers);
    if (open !== undefined) return open;
    const fd = this.open(object, constants.O_RDONLY);
    this.readers.add(object.id, fd);
    if (!this.keepReaders) this.readers.forget(object.id);
    return fd;
  }

  /** The descriptor is valid until the tree operation ends. */
  forWriting(object: KnownObject): number {
    const open = this.cachedFd(object, this.writers);
    if (open !== undefined) return open;
    const fd = this.open(object, constants.O_RDWR);
    this.writers.add(object.id, fd);
    this.readers.forget(object.id);
    return fd;
  }

  /** Returns a cached descriptor, after checking that its file is still in the tree. */
  private cachedFd(object: KnownObject, files: DescriptorCache): number | undefined {
    const fd = files.get(object.id);
    if (fd === undefined) return undefined;
    if (Array.isArray(withTreeErrors(() => this.locator.path(fd)))) return fd;
    try {
      this.locator.find(object, fd);
      return fd;
    } catch (error) {
      this.forget(object);
      throw error;
    }
  }

  private open(object: KnownObject, flags: number): number {
    if (object.kind !== 'file') throw new TreeError(object.kind === 'directory' ? 'ISDIR' : 'INVAL');
    const { directory, place } = this.locator.find(object);
    return withTreeErrors(() => {
      const pathFd = openPathAt(directory, place.name);
      try {
        if (!this.locator.is(object, fstatSync(pathFd, { bigint: true })))
          throw staleError(`object ${object.id} was replaced a moment ago`);
        return reopen(pathFd, flags);
      } finally {
        closeSync(pathFd);
      }
    });
  }

  forget({ id }: KnownObject): void {
    this.readers.forget(id);
    this.writers.forget(id);
  }
}
