// Reads and writes a migration stream: size-limited JSON lines and byte blocks.
import type { Readable, Writable } from 'node:stream';
import { FarmError, WireError } from '../../../../base/errors.ts';
import { readJson } from '../../../../base/json/read.ts';

const maxLineBytes = 64 * 1024;

export type Reader = ReturnType<typeof readerOf>;

/** Allows one read at a time and never destroys `stream`. Reads throw `FarmError` `link.down` at EOF. */
export function readerOf(stream: Readable) {
  const chunks: AsyncIterator<Buffer> = stream.iterator({ destroyOnReturn: false });
  let buffered: Buffer = Buffer.alloc(0);

  async function fill(): Promise<void> {
    const next = await chunks.next();
    if (next.done === true) throw new FarmError('link.down', 'the connection of the move ended');
    buffered = buffered.length === 0 ? next.value : Buffer.concat([buffered, next.value]);
  }

  /** Yields the next `length` bytes as they come. */
  async function* readChunks(length: number): AsyncIterable<Buffer> {
    for (let left = length; left > 0;) {
      if (buffered.length === 0) await fill();
      const chunk = buffered.subarray(0, left);
      buffered = buffered.subarray(chunk.length);
      left -= chunk.length;
      yield chunk;
    }
  }

  return {
    chunks: readChunks,
    /** Parses the next JSON line with `read`. Throws `WireError` `line`. */
    async line<Value>(read: (value: unknown) => Value): Promise<Value> {
      while (!buffered.includes(10)) {
        if (buffered.length > maxLineBytes) throw new WireError('line', buffered.length, 'a line without end');
        await fill();
      }
      const line = buffered.subarray(0, buffered.indexOf(10));
      buffered = buffered.subarray(line.length + 1);
      return readJson(line.toString(), read, 'line');
    },
    /** Returns the next `length` bytes. */
    async block(length: number): Promise<Buffer> {
      const parts: Buffer[] = [];
      for await (const chunk of readChunks(length)) parts.push(chunk);
      return Buffer.concat(parts);
    },
  };
}

/** Resolves once the bytes are flushed; rejects if the stream closes first. */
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
