// Caches small image files, which are immutable and shared by all nodes, so that READ needs no system call or copy.

import { LRUCache } from 'lru-cache';
import { readFullyAsync, withOpenFile } from '../base/disk/async-fs.ts';
import type { DiskQueue } from '../base/disk/disk-queue.ts';
import { CallLoads } from '../base/disk/waiting-call.ts';

/**
 * The largest file that is cached. Most files of a boot are smaller. For larger ones, a system call matters little
 * beside sending the data.
 */
const maxFileBytes = 64 * 1024;
/** The size of the cache, which holds the small boot files of two images. */
const maxCacheBytes = 6 * 1024 * 1024;
/** Trailing zeros that serve as XDR padding. */
const paddingBytes = 3;

export class FileCache {
  private readonly files = new LRUCache<string, Buffer>({
    maxSize: maxCacheBytes,
    sizeCalculation: ({ length }) => length,
  });
  private readonly loads = new CallLoads<Buffer>();
  private readonly loading = new Map<string, Promise<Buffer>>();

  /**
   * Returns the file followed by three zeros; undefined if too large. Throws `NotReady` while `disk` reads it, and an
   * error if that fails or the file is short.
   */
  get(key: string, path: Buffer, size: number, disk: DiskQueue): Buffer | undefined {
    if (size > maxFileBytes) return undefined;
    return this.files.get(key) ?? this.loads.get(key, () => this.sharedLoad(key, path, size, disk));
  }

  /** Nodes that boot together ask for a file at the same time. */
  private sharedLoad(key: string, path: Buffer, size: number, disk: DiskQueue): Promise<Buffer> {
    const file =
      this.loading.get(key) ??
      disk.run('read', () => this.load(key, path, size)).finally(() => this.loading.delete(key));
    this.loading.set(key, file);
    return file;
  }

  private async load(key: string, path: Buffer, size: number): Promise<Buffer> {
    const file = Buffer.alloc(size + paddingBytes);
    const got = await withOpenFile(path, 'r', (fd) => readFullyAsync(fd, file.subarray(0, size), 0));
    if (got !== size) throw new Error(`${got} bytes where the image has ${size}`);
    this.files.set(key, file);
    return file;
  }
}
