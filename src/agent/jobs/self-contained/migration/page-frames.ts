// Frames CRIU's page stream, with adaptive compression:
// u8 (0 plain, 1 deflated, RFC 1951) | length u32 | bytes
// Gigabytes pass through while a job is frozen, so there is no await per chunk and plain data is not copied.

import type { Readable, Writable } from 'node:stream';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { FarmError, WireError } from '../../../../base/errors.ts';
import type { CompressionState } from '../../../balancing-rules/adaptive-compression.ts';
import { isRunComplete, nextCompression } from '../../../balancing-rules/adaptive-compression.ts';
import { write } from './lines.ts';

const headBytes = 5;
/** The largest frame. Larger frames do not compress better at level 1. */
const maxFrameBytes = 256 * 1024;

/** `plain`: bytes from CRIU. `sent`: bytes on the wire. */
export interface TransferCounters {
  plain: number;
  sent: number;
}

/** Reading pauses once this many bytes wait to be written. */
const highWaterBytes = 2 * maxFrameBytes;

/** Pipes `from` through `convert` until EOF. Throws `convert`'s errors and `FarmError` `link.down`. */
function pump(from: Readable, to: Writable, convert: (chunk: Buffer) => readonly Buffer[]): Promise<void> {
  return new Promise<void>((resolve, reject) => {
    const broken = (error?: unknown): void =>
      reject(error || new FarmError('link.down', 'the connection for the pages broke'));
    from.on('data', (chunk: Buffer) => {
      if (to.writableCorked === 0) {
        to.cork();
        setImmediate(() => to.uncork());
      }
      try {
        for (const bytes of convert(chunk)) to.write(bytes);
      } catch (error) {
        broken(error);
      }
      if (to.writableNeedDrain && to.writableLength >= highWaterBytes) from.pause();
    });
    from
      .once('end', resolve)
      .once('error', broken)
      .once('close', () => broken());
    to.on('drain', () => from.resume())
      .once('error', broken)
      .once('close', () => broken());
  }).finally(() => from.removeAllListeners('data'));
}

/** Sends `from` in frames, and ends `to` after the end of `from`. */
export async function framePages(
  from: Readable,
  to: Writable,
  counters: TransferCounters,
  compression: { now: CompressionState },
  clock: () => number,
): Promise<void> {
  let windowStart = { ...counters, began: clock() };
  await pump(from, to, function frames(chunk): readonly Buffer[] {
    if (chunk.length > maxFrameBytes)
      return [...frames(chunk.subarray(0, maxFrameBytes)), ...frames(chunk.subarray(maxFrameBytes))];
    const compressed = compression.now.mode === 'deflated' ? deflateRawSync(chunk, { level: 1 }) : chunk;
    const body = compressed.length < chunk.length ? compressed : chunk;
    const head = Buffer.alloc(headBytes, body === chunk ? 0 : 1);
    head.writeUInt32BE(body.length, 1);
    counters.plain += chunk.length;
    counters.sent += headBytes + body.length;
    const since = { plain: counters.plain - windowStart.plain, sent: counters.sent - windowStart.sent };
    if (since.plain >= maxFrameBytes && isRunComplete(compression.now, since)) {
      compression.now = nextCompression(compression.now, { ...since, spent: clock() - windowStart.began });
      windowStart = { ...counters, began: clock() };
    }
    return [head, body];
  });
  await write(to, Buffer.alloc(0)); // flush
  to.end();
}

/** Decodes frames until EOF, leaving `to` open. Throws `WireError` `frame`. */
export async function unframePages(from: Readable, to: Writable): Promise<void> {
  /**
   * The current frame part and its remaining bytes. Plain data is forwarded at once; the rest is buffered in `held`.
   */
  let part: 'head' | 'plain' | 'deflated' = 'head';
  let left = headBytes;
  const held: Buffer[] = [];
  await pump(from, to, (chunk) => {
    const plain: Buffer[] = [];
    for (let at = 0; at < chunk.length;) {
      const slice = chunk.subarray(at, at + left);
      (part === 'plain' ? plain : held).push(slice);
      at += slice.length;
      left -= slice.length;
      if (left > 0) break;
      if (part === 'deflated') plain.push(inflated(Buffer.concat(held.splice(0))));
      [part, left] = part === 'head' ? parseFrameHead(Buffer.concat(held.splice(0))) : ['head', headBytes];
    }
    return plain;
  });
  if (part !== 'head' || held.length > 0) throw new WireError('frame', 0, 'ends within a frame');
}

function parseFrameHead(head: Buffer): ['plain' | 'deflated', number] {
  const kind = head.readUInt8();
  const length = head.readUInt32BE(1);
  if (kind > 1 || length > maxFrameBytes * 2) throw new WireError('frame', 0, `kind ${kind} with ${length} bytes`);
  return [kind === 0 ? 'plain' : 'deflated', length];
}

function inflated(body: Buffer): Buffer {
  try {
    return inflateRawSync(body, { maxOutputLength: maxFrameBytes });
  } catch (error) {
    throw new WireError('frame', headBytes, `cannot be inflated: ${String(error)}`);
  }
}
