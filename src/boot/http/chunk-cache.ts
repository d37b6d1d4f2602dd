// Shares file chunks between downloads and reuses their buffers, so memory does not grow with the size of the files.
import type { EventEmitter } from 'node:events';
import type { Stats } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import type { Clock } from '../../base/clock.ts';

/** Maximum size of one read or socket write. Each download holds one chunk; smaller ones cost more CPU time. */
export const chunkBytes = 262_144;

export interface ChunkCacheLimits {
  /** Cache size in bytes. It is exceeded only if downloads hold more at once. */
  readonly kept: number;
  /** The cache is cleared after this long unused, to free memory once nodes have booted. */
  readonly idleMs: number;
  /** Maximum concurrent reads. Node has four I/O threads, and a slow disk must leave some for the lease journal. */
  readonly reads: number;
}

const defaultLimits: ChunkCacheLimits = { kept: 4 * 1_048_576, idleMs: 60_000, reads: 2 };

/** Newer files are not cached: timestamps tick at 100 to 250 Hz, so a second change could go unnoticed. */
const minFileAgeMs = 2000;

/** A file as opened by one download. */
export interface OpenedFile {
  readonly handle: FileHandle;
  /** Taken at open; identifies the file version. */
  readonly stats: Stats;
}

interface Chunk {
  /** File version and chunk index. */
  readonly key: string;
  readonly buffer: Buffer;
  /** The part of `buffer` that was read. */
  readonly bytes: Promise<Buffer>;
  downloads: number;
}

export class ChunkCache {
  private readonly clock: Clock;
  private readonly limits: ChunkCacheLimits;
  /** Chunks that may be shared, by key. */
  private readonly shared = new Map<string, Chunk>();
  /** The chunk that each download is sending. */
  private readonly held = new Map<OpenedFile, Chunk>();
  /** Chunks that no download holds, least recently used first. */
  private readonly unused = new Set<Chunk>();
  private buffers = 0;
  private reading = 0;
  private readonly waiting: (() => void)[] = [];
  private timer: NodeJS.Timeout | undefined;

  constructor(clock: Clock, limits: Partial<ChunkCacheLimits> = {}) {
    this.clock = clock;
    this.limits = { ...defaultLimits, ...limits };
  }

  /** Number of bytes in memory now. */
  get size(): number {
    return this.buffers * chunkBytes;
  }

  /**
   * Returns a shared chunk, which must not be modified. It is valid only until the next call with this `file`, or until
   * its handle is closed; neither may happen before the promise settles. Rejects if the file is unreadable or was
   * truncated.
   */
  get(file: OpenedFile, index: number): Promise<Buffer> {
    // A FileHandle is an EventEmitter, which its type omits.
    if (!this.held.has(file)) (file.handle as FileHandle & EventEmitter).once('close', () => this.release(file));
    this.release(file);
    const { stats } = file;
    const key = `${stats.dev}:${stats.ino}:${stats.size}:${stats.mtimeMs}:${stats.ctimeMs}/${index}`;
    const chunk = this.shared.get(key) ?? this.load(file, index, key);
    chunk.downloads += 1;
    this.unused.delete(chunk);
    this.held.set(file, chunk);
    return chunk.bytes;
  }

  /** Frees the chunks that no download holds. */
  private clear(): void {
    this.timer = undefined;
    for (const chunk of this.unused) this.unshare(chunk);
    this.buffers -= this.unused.size;
    this.unused.clear();
  }

  private release(file: OpenedFile): void {
    const chunk = this.held.get(file);
    if (chunk === undefined) return;
    this.held.delete(file);
    chunk.downloads -= 1;
    if (chunk.downloads > 0) return;
    this.unused.add(chunk);
    this.timer ??= setTimeout(() => this.clear(), this.limits.idleMs).unref();
    this.timer.refresh();
  }

  private load(file: OpenedFile, index: number, key: string): Chunk {
    const buffer = this.takeBuffer();
    const chunk = { key, buffer, bytes: this.read(file, index, buffer), downloads: 0 };
    chunk.bytes.catch(() => this.unshare(chunk)); // the downloads get the error
    const ageMs = this.clock.now() - Math.max(file.stats.mtimeMs, file.stats.ctimeMs);
    if (ageMs >= minFileAgeMs) this.shared.set(key, chunk);
    return chunk;
  }

  /** Prefers an evicted chunk's buffer: V8 lets tens of megabytes of dead buffers pile up before it frees them. */
  private takeBuffer(): Buffer {
    const [oldest] = this.unused;
    if (oldest === undefined || this.size < this.limits.kept) {
      this.buffers += 1;
      return Buffer.allocUnsafeSlow(chunkBytes);
    }
    this.unused.delete(oldest);
    this.unshare(oldest);
    return oldest.buffer;
  }

  private unshare(chunk: Chunk): void {
    if (this.shared.get(chunk.key) === chunk) this.shared.delete(chunk.key);
  }

  private async read({ handle, stats }: OpenedFile, index: number, buffer: Buffer): Promise<Buffer> {
    if (this.reading >= this.limits.reads) await new Promise<void>((resolve) => this.waiting.push(resolve));
    else this.reading += 1;
    try {
      const offset = index * chunkBytes;
      const chunk = buffer.subarray(0, Math.min(chunkBytes, stats.size - offset));
      for (let got = 0; got < chunk.length;) {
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
