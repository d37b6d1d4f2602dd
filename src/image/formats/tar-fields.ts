// Parses tar header fields and pax records, and reads archives block by block (POSIX.1-2017 pax, tar(5)).
import { WireError } from '../../base/errors.ts';
import type { Timestamp } from '../../vfs/tree.ts';

export const blockBytes = 512;

/** A hole of a sparse file, and the stored bytes after it. A file that is not sparse is one segment without a hole. */
export interface Segment {
  readonly hole: number;
  readonly length: number;
}

/** Reused when reading holes. */
const zeros = Buffer.alloc(65_536);

/** Sequential reader for an archive. */
export class BlockReader {
  /** Bytes consumed so far. */
  offset = 0;
  private readonly source: AsyncIterator<Uint8Array>;
  private chunk: Buffer = Buffer.alloc(0);

  constructor(source: AsyncIterable<Uint8Array>) {
    this.source = source[Symbol.asyncIterator]();
  }

  /** Returns between one and `max` bytes; undefined at the end. */
  private async readSome(max: number): Promise<Buffer | undefined> {
    while (this.chunk.length === 0) {
      const { done, value } = await this.source.next();
      if (done === true) return undefined;
      this.chunk = Buffer.from(value.buffer, value.byteOffset, value.byteLength);
    }
    const piece = this.chunk.subarray(0, max);
    this.chunk = this.chunk.subarray(piece.length);
    this.offset += piece.length;
    return piece;
  }

  /** Releases the source. Otherwise an unread remainder keeps a file open or a decompressor blocked. */
  async close(): Promise<void> {
    await this.source.return?.();
  }

  /** Returns the next header; undefined at end of input. */
  async next(): Promise<Buffer | undefined> {
    const first = await this.readSome(blockBytes);
    if (first === undefined || first.length === blockBytes) return first;
    return Buffer.concat([first, await this.exactly(blockBytes - first.length)]);
  }

  async exactly(size: number): Promise<Buffer> {
    const pieces: Buffer[] = [];
    for (let left = size; left > 0;) {
      const piece = await this.readSome(left);
      if (piece === undefined) throw this.truncatedError();
      pieces.push(piece);
      left -= piece.length;
    }
    return Buffer.concat(pieces);
  }

  async skip(size: number): Promise<void> {
    for (let left = size; left > 0;) {
      const piece = await this.readSome(left);
      if (piece === undefined) throw this.truncatedError();
      left -= piece.length;
    }
  }

  /** Yields a member's content, with zeros for holes. Throws if the archive has already advanced past it (`end`). */
  async *chunks(segments: readonly Segment[], end: number): AsyncGenerator<Buffer> {
    for (const { hole, length } of segments) {
      for (let left = hole; left > 0; left -= zeros.length) yield zeros.subarray(0, Math.min(left, zeros.length));
      for (let left = length; left > 0;) {
        const piece = this.offset + left <= end ? await this.readSome(left) : undefined;
        if (piece === undefined) throw this.truncatedError();
        left -= piece.length;
        yield piece;
      }
    }
  }

  private truncatedError(): WireError {
    return new WireError('tar.short', this.offset, 'the archive ends in the middle of a member');
  }
}

/** Returns the text up to the first NUL. */
export function cString(bytes: Buffer): string {
  const end = bytes.indexOf(0);
  return bytes.toString('latin1', 0, end < 0 ? undefined : end);
}

/**
 * Parses an octal field or, if its top bit is set, GNU's big-endian two's complement format for large numbers. Throws
 * `tar.number`.
 */
export function numeric(header: Buffer, at: number, length: number, offset: number): number {
  const field = header.subarray(at, at + length);
  if ((field.readUInt8(0) & 0x80) !== 0) {
    const value = Number(BigInt.asIntN(length * 8 - 1, BigInt(`0x${field.toString('hex')}`)));
    if (Number.isSafeInteger(value)) return value;
    throw new WireError('tar.number', offset + at, 'a number of more than 53 bits');
  }
  const digits = cString(field).trim();
  if (!/^[0-7]*$/.test(digits))
    throw new WireError('tar.number', offset + at, `${JSON.stringify(digits)} is not an octal number`);
  return digits === '' ? 0 : Number.parseInt(digits, 8);
}

/** Reads a number of a pax record. Throws `tar.number`. */
export function paxNumber(text: string | undefined, offset: number): number {
  const value = /^\d{1,16}$/.test(text ?? '') ? Number(text) : Number.NaN;
  if (!Number.isSafeInteger(value))
    throw new WireError('tar.number', offset, `${JSON.stringify(text ?? '')} is not a number`);
  return value;
}

/**
 * Parses `LENGTH KEY=VALUE\n` records, one character per byte. Converts GNU sparse format 0.0 to 0.1. Throws `tar.pax`.
 */
export function paxRecords(bytes: Buffer, offset: number): Map<string, string> {
  const records = new Map<string, string>();
  const map: string[] = [];
  for (let at = 0; at < bytes.length;) {
    const blank = bytes.indexOf(0x20, at);
    const digits = bytes.toString('latin1', at, Math.max(blank, at));
    const length = /^\d{1,7}$/.test(digits) ? Number(digits) : 0;
    const equals = bytes.indexOf(0x3d, blank);
    if (
      length === 0 ||
      at + length > bytes.length ||
      equals < 0 ||
      equals >= at + length ||
      bytes[at + length - 1] !== 0x0a
    ) {
      throw new WireError('tar.pax', offset + blockBytes + at, 'a malformed pax record');
    }
    const key = bytes.toString('latin1', blank + 1, equals);
    const value = bytes.toString('latin1', equals + 1, at + length - 1);
    if (key === 'GNU.sparse.offset' || key === 'GNU.sparse.numbytes') map.push(value);
    else records.set(key, value);
    at += length;
  }
  if (map.length > 0) records.set('GNU.sparse.map', map.join(','));
  return records;
}

/** Parses fractional seconds since 1970, which may be negative. Throws `tar.number`. */
export function paxTime(text: string | undefined, offset: number): Timestamp | undefined {
  if (text === undefined || text === '') return undefined;
  const match = /^(-?)(\d{1,15})(?:\.(\d*))?$/.exec(text);
  if (match === null) throw new WireError('tar.number', offset, `${JSON.stringify(text)} is not a valid time`);
  const nanoseconds = Number((match[3] ?? '').slice(0, 9).padEnd(9, '0'));
  const seconds = Number(match[2]);
  if (match[1] === '') return { seconds, nanoseconds };
  return nanoseconds === 0
    ? { seconds: 0 - seconds, nanoseconds: 0 }
    : { seconds: -seconds - 1, nanoseconds: 1_000_000_000 - nanoseconds };
}
