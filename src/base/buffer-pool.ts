// Buffer pool. Allocating 64 KiB or more is slow because the kernel maps and zeroes the pages.

/**
 * The size from which buffers are pooled. Smaller buffers are cheap to allocate. Pooled sizes are powers of two, plus
 * `headerBytes`.
 */
const minPooledBytes = 16 * 1024;
/** The most memory that a pool keeps free. About what a few busy connections have in flight. */
const defaultMaxFreeBytes = 8 * 1024 * 1024;
/** A WRITE of 1 MiB with its header fits the same buffer as a READ of 1 MiB. */
const headerBytes = 1024;
/**
 * glibc's large blocks begin 16 bytes into a page, and some AMD CPUs copy from the page cache to such an address
 * much more slowly. Skipping this much reaches the next page.
 */
const alignmentBytes = 4096 - 16;

export class BufferPool {
  /** Free buffers by size. */
  private readonly free = new Map<number, Buffer[]>();
  /** The lowest number of free buffers of each size since the last `trim`. */
  private readonly unneeded = new Map<number, number>();
  private bytes = 0;
  private readonly maxFreeBytes: number;

  constructor(maxFreeBytes = defaultMaxFreeBytes) {
    this.maxFreeBytes = maxFreeBytes;
  }

  /** Returns an uninitialized buffer of at least `length` bytes. Releasing it is optional. */
  acquire(length: number): Buffer {
    if (length < minPooledBytes) return Buffer.allocUnsafe(length);
    const size = 2 ** Math.ceil(Math.log2(length - headerBytes)) + headerBytes;
    const buffer = this.free.get(size)?.pop();
    if (buffer === undefined) return Buffer.allocUnsafeSlow(alignmentBytes + size).subarray(alignmentBytes);
    this.bytes -= size;
    this.unneeded.set(size, Math.min(this.unneeded.get(size) ?? 0, this.free.get(size)?.length ?? 0));
    return buffer;
  }

  /** Drops the buffers that were not needed since the last call, and returns their size in bytes. */
  trim(): number {
    let dropped = 0;
    for (const [size, buffers] of this.free) {
      dropped += size * buffers.splice(0, this.unneeded.get(size) ?? 0).length;
      this.unneeded.set(size, buffers.length);
    }
    this.bytes -= dropped;
    return dropped;
  }

  /** Returns a buffer (not a slice of one) to the pool. It must no longer be in use. */
  release(buffer: Buffer): void {
    const size = buffer.length;
    if (size < minPooledBytes || this.bytes + size > this.maxFreeBytes) return;
    this.bytes += size;
    const same = this.free.get(size);
    if (same === undefined) this.free.set(size, [buffer]);
    else same.push(buffer);
  }
}
