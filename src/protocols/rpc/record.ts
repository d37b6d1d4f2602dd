// Record marking: splits the bytes of a TCP connection into RPC messages. RFC 5531 11.
import type { BufferPool } from '../../base/buffer-pool.ts';
import { WireError } from '../../base/errors.ts';

/**
 * Highest bit of a fragment's header: set in the last fragment of a record. The other bits are the fragment's length.
 */
export const lastFragment = 0x8000_0000;

const headerBytes = 4;
/** The RFC allows many tiny fragments, but they waste memory and no client sends them. */
const maxSlices = 4096;
/** Smaller records usually arrive in one chunk. */
const minPooledBytes = 64 * 1024;

/**
 * Reassembles records, without copying those that arrive in one chunk. `next` throws `WireError` `rpc.record` for a
 * record over `maxBytes`, after which the stream is unusable.
 */
export class RecordReader {
  private readonly maxBytes: number;
  private chunks: Buffer[] = [];
  private chunk: Buffer | undefined;
  private at = 0;
  /** The current fragment's header, possibly incomplete. */
  private header = 0;
  private headerLeft = headerBytes;
  private fragmentLeft = 0;
  private last = false;
  private slices: Buffer[] = [];
  private length = 0;
  private readonly pool: BufferPool | undefined;
  /** The pooled buffer into which the current record goes as it arrives. */
  private target: Buffer | undefined;
  private readonly pooled = new WeakMap<Buffer, Buffer>();

  constructor(maxBytes: number, pool?: BufferPool) {
    this.pool = pool;
    this.maxBytes = maxBytes;
  }

  push(chunk: Buffer): void {
    if (chunk.length === 0) return;
    if (this.chunk === undefined) {
      this.chunk = chunk;
      this.at = 0;
    } else this.chunks.push(chunk);
  }

  /** Returns the unfilled part of a large record. A chunk that is received at its start needs no copy. */
  room(): Buffer | undefined {
    return this.chunk === undefined ? this.target?.subarray(this.length, this.length + this.fragmentLeft) : undefined;
  }

  /** Returns the next whole record; undefined if more chunks are needed. */
  next(): Buffer | undefined {
    while (this.chunk !== undefined) {
      if (this.headerLeft > 0) {
        this.readHeader(this.chunk);
        if (this.headerLeft > 0) continue;
      }
      if (this.fragmentLeft > 0 && this.chunk !== undefined) this.readFragment(this.chunk);
      if (this.fragmentLeft > 0) continue;
      this.headerLeft = headerBytes;
      if (this.last) return this.takeRecord();
    }
    return undefined;
  }

  /** Lets a record's memory be reused. Nothing may refer to its bytes afterwards. */
  release(record: Buffer): void {
    const buffer = this.pooled.get(record);
    if (buffer !== undefined && this.pooled.delete(record)) this.pool?.release(buffer);
  }

  private readHeader(chunk: Buffer): void {
    const available = Math.min(this.headerLeft, chunk.length - this.at);
    for (let index = 0; index < available; index += 1)
      this.header = ((this.header << 8) | chunk.readUInt8(this.at + index)) >>> 0;
    this.headerLeft -= available;
    if (this.headerLeft === 0) {
      this.last = this.header >= lastFragment;
      this.fragmentLeft = this.header & ~lastFragment;
      if (this.length + this.fragmentLeft > this.maxBytes || this.slices.length > maxSlices) {
        throw new WireError('rpc.record', this.at, `a record above ${this.maxBytes} bytes or ${maxSlices} pieces`);
      }
      if (this.last && this.length === 0 && this.fragmentLeft > minPooledBytes)
        this.target = this.pool?.acquire(this.fragmentLeft);
    }
    this.advance(available);
  }

  private readFragment(chunk: Buffer): void {
    const available = Math.min(this.fragmentLeft, chunk.length - this.at);
    if (this.target === undefined) this.slices.push(chunk.subarray(this.at, this.at + available));
    else if (chunk.buffer !== this.target.buffer) chunk.copy(this.target, this.length, this.at, this.at + available);
    this.length += available;
    this.fragmentLeft -= available;
    this.advance(available);
  }

  private advance(count: number): void {
    this.at += count;
    if (this.chunk !== undefined && this.at === this.chunk.length) {
      this.chunk = this.chunks.shift();
      this.at = 0;
    }
  }

  private takeRecord(): Buffer {
    if (this.target !== undefined) {
      const whole = this.target.subarray(0, this.length);
      this.pooled.set(whole, this.target);
      this.slices.push(whole);
      this.target = undefined;
    }
    const [first] = this.slices;
    const record = first !== undefined && this.slices.length === 1 ? first : Buffer.concat(this.slices, this.length);
    this.slices = [];
    this.length = 0;
    return record;
  }
}
