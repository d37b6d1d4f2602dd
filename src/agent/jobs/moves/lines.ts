// Reads and writes the stream of one transfer: lines of JSON and blocks of bytes, in order, each bounded.
import type { Readable, Writable } from 'node:stream';
import { FarmError, WireError } from '../../../base/errors.ts';
import { readJson } from '../../../base/fields.ts';

/** Longest line, in bytes: it has the positions of streams, or an answer. */
const lineMax = 64 * 1024;

export type Reader = ReturnType<typeof readerOf>;

/** Reads from `stream`, and does not destroy it. Only one read may wait at a time. Each throws `FarmError` `link.down` at the end of the stream. */
export function readerOf(stream: Readable) {
  const chunks: AsyncIterator<Buffer> = stream.iterator({ destroyOnReturn: false });
  let held: Buffer = Buffer.alloc(0);

  async function more(): Promise<void> {
    const next = await chunks.next();
    if (next.done === true) throw new FarmError('link.down', 'the connection of the move ended');
    held = held.length === 0 ? next.value : Buffer.concat([held, next.value]);
  }

  /** Yields the next `length` bytes as they come. */
  async function* pieces(length: number): AsyncIterable<Buffer> {
    for (let left = length; left > 0; ) {
      if (held.length === 0) await more();
      const piece = held.subarray(0, left);
      held = held.subarray(piece.length);
      left -= piece.length;
      yield piece;
    }
  }

  return {
    pieces,
    /** Returns what `read` makes of the next line's JSON. Throws `WireError` `line`. */
    async line<Value>(read: (value: unknown) => Value): Promise<Value> {
      while (!held.includes(10)) {
        if (held.length > lineMax) throw new WireError('line', held.length, 'a line without end');
        await more();
      }
      const line = held.subarray(0, held.indexOf(10));
      held = held.subarray(line.length + 1);
      return readJson(line.toString(), read, 'line');
    },
    /** Returns the next `length` bytes. */
    async block(length: number): Promise<Buffer> {
      const parts: Buffer[] = [];
      for await (const piece of pieces(length)) parts.push(piece);
      return Buffer.concat(parts);
    },
  };
}

/** Settles when the stream has taken the bytes. Rejects if the stream is gone before. */
export function write(stream: Writable, bytes: Buffer | string): Promise<void> {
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
