// Buffer pool. Allocating 64 KiB or more is slow because the kernel maps and zeroes the pages.

/** Smaller buffers are cheap to allocate. Pooled sizes are powers of two. */
const minPooledBytes = 16 * 1024;
/** About what a few busy connections have in flight. */
const maxFreeBytes = 8 * 1024 * 1024;

export class BufferPool {
  /** Free buffers by size. */
  private readonly free = new Map<number, Buffer[]>();
  private bytes = 0;

  /** Returns an uninitialized buffer of at least `length` bytes. Releasing it is optional. */
  acquire(length: number): Buffer {
    if (length < minPooledBytes) return Buffer.allocUnsafe(length);
    const size = 2 ** Math.ceil(Math.log2(length));
    const buffer = this.free.get(size)?.pop();
    if (buffer === undefined) return Buffer.allocUnsafeSlow(size);
    this.bytes -= size;
    return buffer;
  }

  /** Returns a buffer (not a slice of one) to the pool. It must no longer be in use. */
  release(buffer: Buffer): void {
    const size = buffer.length;
    if (size < minPooledBytes || this.bytes + size > maxFreeBytes) return;
    this.bytes += size;
    const same = this.free.get(size);
    if (same === undefined) this.free.set(size, [buffer]);
    else same.push(buffer);
  }
}
