// Reads and writes the stream of one transfer: lines of JSON and blocks of bytes, in order, each bounded.
import type { Duplex } from 'node:stream';
import { FarmError, WireError } from '../../base/errors.ts';
import { readJson } from '../../base/fields.ts';

/** Longest line, in bytes: it has the positions of streams, or an answer. */
const lineMax = 64 * 1024;

export interface Reader {
  /** Returns what `read` makes of the next line's JSON. Throws `WireError` `line`, and `FarmError` `link.down` at the end of the stream. */
  line<Value>(read: (value: unknown) => Value): Promise<Value>;
  /** Returns the next `length` bytes. */
  block(length: number): Promise<Buffer>;
  /** Yields the next `length` bytes as they come. */
  pieces(length: number): AsyncIterable<Buffer>;
}

/** Reads from `stream`, and does not destroy it. Only one read may wait at a time. */
export function readerOf(stream: Duplex): Reader {
  const chunks = stream.iterator({ destroyOnReturn: false });
  let held: Buffer = Buffer.alloc(0);
  const more = async (): Promise<Buffer> => {
    const next: IteratorResult<Buffer> = await chunks.next();
    if (next.done === true) throw new FarmError('link.down', 'the connection of the move ended');
    return next.value;
  };
  async function* pieces(length: number): AsyncIterable<Buffer> {
    for (let left = length; left > 0; ) {
      if (held.length === 0) held = await more();
      const piece = held.subarray(0, left);
      held = held.subarray(piece.length);
      left -= piece.length;
      yield piece;
    }
  }
  return {
    async line(read) {
      for (;;) {
        const end = held.indexOf(10);
        if (end >= 0) {
          const text = held.toString('utf8', 0, end);
          held = held.subarray(end + 1);
          return readJson(text, read, 'line');
        }
        if (held.length > lineMax) throw new WireError('line', held.length, 'a line without end');
        held = Buffer.concat([held, await more()]);
      }
    },
    pieces,
    async block(length) {
      const parts: Buffer[] = [];
      for await (const piece of pieces(length)) parts.push(piece);
      return Buffer.concat(parts);
    },
  };
}

/** Settles when the stream has taken the bytes. Rejects if the stream is gone before. */
export function write(stream: Duplex, bytes: Buffer | string): Promise<void> {
  return new Promise((resolve, reject) => {
    const gone = (): void => reject(new FarmError('link.down', 'the connection of the move broke'));
    if (stream.destroyed) return gone();
    stream.once('close', gone);
    stream.write(bytes, (error) => {
      stream.off('close', gone);
      if (error === null || error === undefined) resolve();
      else reject(error);
    });
  });
}
