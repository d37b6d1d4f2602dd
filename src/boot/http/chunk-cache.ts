// Caches file chunks across downloads, so a booting rack costs one read and one copy in memory.
import type { Stats } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import type { Clock } from '../../base/clock.ts';

/** Maximum size of one read or socket write. */
export const chunkBytes = 1_048_576;

export interface ChunkCacheLimits {
  /** Total cache size: enough for a kernel, its initramfs and part of a root file system. */
  readonly kept: number;
  /** The cache is cleared after this long unused, to free memory once nodes have booted. */
  readonly idleMs: number;
  /** Maximum concurrent reads. Node has four I/O threads, and a slow disk must leave some for the lease journal. */
  readonly reads: number;
}

const defaultLimits: ChunkCacheLimits = { kept: 128 * 1_048_576, idleMs: 60_000, reads: 2 };

/** Newer files are not cached: timestamps tick at 100 to 250 Hz, so a second change could go unnoticed. */
const minFileAgeMs = 2000;

export interface OpenedFile {
  readonly handle: FileHandle;
  /** Taken at open; identifies the file version. */
  readonly stats: Stats;
}

export class ChunkCache {
  private readonly clock: Clock;
  private readonly limits: ChunkCacheLimits;
  /** Least recently used first. */
  private readonly maxBytes = new Map<string, Buffer>();
  private cachedBytes = 0;
  private readonly pendingReads = new Map<string, Promise<Buffer>>();
  private reading = 0;
  private readonly waiting: (() => void)[] = [];
  private timer: NodeJS.Timeout | undefined;

  constructor(clock: Clock, limits: Partial<ChunkCacheLimits> = {}) {
    this.clock = clock;
    this.limits = { ...defaultLimits, ...limits };
  }

  /** Number of bytes in memory now. */
  get size(): number {
    return this.cachedBytes;
  }

  /** Returns a shared chunk, which must not be modified. Rejects if the file is unreadable or was truncated. */
  async get(file: OpenedFile, index: number): Promise<Buffer> {
    const { stats } = file;
    if (this.clock.now() - Math.max(stats.mtimeMs, stats.ctimeMs) < minFileAgeMs) return this.read(file, index);
    const key = `${stats.dev}:${stats.ino}:${stats.size}:${stats.mtimeMs}:${stats.ctimeMs}/${index}`;
    const cached = this.maxBytes.get(key);
    if (cached !== undefined) {
      this.maxBytes.delete(key);
      this.maxBytes.set(key, cached);
      this.timer?.refresh();
      return cached;
    }
    const shared = this.pendingReads.get(key);
    if (shared !== undefined) return shared;
    const reading = this.read(file, index)
      .then((chunk) => this.store(key, chunk))
      .finally(() => this.pendingReads.delete(key));
    this.pendingReads.set(key, reading);
    return reading;
  }

  private store(key: string, chunk: Buffer): Buffer {
    this.maxBytes.set(key, chunk);
    this.cachedBytes += chunk.length;
    for (const [oldest, { length }] of this.maxBytes) {
      if (this.cachedBytes <= this.limits.kept) break;
      this.maxBytes.delete(oldest);
      this.cachedBytes -= length;
    }
    this.timer ??= setTimeout(() => this.clear(), this.limits.idleMs).unref();
    this.timer.refresh();
    return chunk;
  }

  clear(): void {
    clearTimeout(this.timer);
    this.timer = undefined;
    this.maxBytes.clear();
    this.cachedBytes = 0;
  }

  private async read({ handle, stats }: OpenedFile, index: number): Promise<Buffer> {
    if (this.reading >= this.limits.reads) await new Promise<void>((resolve) => this.waiting.push(resolve));
    else this.reading += 1;
    try {
      const offset = index * chunkBytes;
      const chunk = Buffer.allocUnsafeSlow(Math.min(chunkBytes, stats.size - offset));
      for (let got = 0; got < chunk.length; ) {
        const { bytesRead } = await handle.read(chunk, got, chunk.length - got, offset + got);
        if (bytesRead === 0) throw new Error('the file became shorter while it was sent');
        got += bytesRead;
      }
      return chunk;
    } finally {
      const next = this.waiting.shift();
      if (next === undefined) this.reading -= 1;
      else next(); // pass this slot to the next read
    }
  }
}
