// Carries what criu tells its page server from node to node, in frames, deflated while that pays:
//
//   frame   u8: 0 plain, 1 deflated (RFC 1951) | length u32 | bytes
//
// Gigabytes go through here while a job stands still, so no promise is awaited for a piece of them, and plain bytes are not copied.

import type { Readable, Writable } from 'node:stream';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { FarmError, WireError } from '../../../base/errors.ts';
import type { Weighing } from '../../../cluster/balancing/deflating.ts';
import { isOver, weighed } from '../../../cluster/balancing/deflating.ts';
import { write } from './lines.ts';

const headBytes = 5;
/** Most bytes in a frame: more gain nothing for deflating at level 1. */
const frameMax = 256 * 1024;

/** `plain`: bytes that criu has sent. `sent`: bytes that went over the network for them. */
export interface Carried {
  plain: number;
  sent: number;
}

/** Reading pauses once this many bytes wait to be written. */
const gathered = 2 * frameMax;

/** Writes what `convert` makes of each chunk of `from`, and settles after the end of `from`. Throws what `convert` throws, and `FarmError` `link.down`. */
function pump(from: Readable, to: Writable, convert: (chunk: Buffer) => readonly Buffer[]): Promise<void> {
  return new Promise<void>((resolve, reject) => {
    const broken = (error?: unknown): void => reject(error || new FarmError('link.down', 'the connection for the pages broke'));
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
      if (to.writableNeedDrain && to.writableLength >= gathered) from.pause();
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
export async function framePages(from: Readable, to: Writable, carried: Carried, weighing: { now: Weighing }, clock: () => number): Promise<void> {
  let stretch = { ...carried, began: clock() };
  await pump(from, to, function frames(chunk): readonly Buffer[] {
    if (chunk.length > frameMax) return [...frames(chunk.subarray(0, frameMax)), ...frames(chunk.subarray(frameMax))];
    const less = weighing.now.way === 'deflated' ? deflateRawSync(chunk, { level: 1 }) : chunk;
    const body = less.length < chunk.length ? less : chunk;
    const head = Buffer.alloc(headBytes, body === chunk ? 0 : 1);
    head.writeUInt32BE(body.length, 1);
    carried.plain += chunk.length;
    carried.sent += headBytes + body.length;
    const since = { plain: carried.plain - stretch.plain, sent: carried.sent - stretch.sent };
    if (since.plain >= frameMax && isOver(weighing.now, since)) {
      weighing.now = weighed(weighing.now, { ...since, spent: clock() - stretch.began });
      stretch = { ...carried, began: clock() };
    }
    return [head, body];
  });
  await write(to, Buffer.alloc(0)); // waits for all that has gathered
  to.end();
}

/** Writes the contents of the frames that `from` carries to `to`. Settles after the end of `from`, and does not end `to`. Throws `WireError` `frame`. */
export async function unframePages(from: Readable, to: Writable): Promise<void> {
  /** The part of a frame that is being read, with the number of its bytes that are still to come. Plain bytes go on at once, and others gather in `held`. */
  let [part, left]: ['head' | 'plain' | 'deflated', number] = ['head', headBytes];
  const held: Buffer[] = [];
  await pump(from, to, (chunk) => {
    const plain: Buffer[] = [];
    for (let at = 0; at < chunk.length; ) {
      const piece = chunk.subarray(at, at + left);
      (part === 'plain' ? plain : held).push(piece);
      at += piece.length;
      left -= piece.length;
      if (left > 0) break;
      if (part === 'deflated') plain.push(inflated(Buffer.concat(held.splice(0))));
      [part, left] = part === 'head' ? bodyAfter(Buffer.concat(held.splice(0))) : ['head', headBytes];
    }
    return plain;
  });
  if (part !== 'head' || held.length > 0) throw new WireError('frame', 0, 'ends within a frame');
}

function bodyAfter(head: Buffer): ['plain' | 'deflated', number] {
  const [kind, length] = [head.readUInt8(), head.readUInt32BE(1)];
  if (kind > 1 || length > frameMax * 2) throw new WireError('frame', 0, `kind ${kind} with ${length} bytes`);
  return [kind === 0 ? 'plain' : 'deflated', length];
}

function inflated(body: Buffer): Buffer {
  try {
    return inflateRawSync(body, { maxOutputLength: frameMax });
  } catch (error) {
    throw new WireError('frame', headBytes, `cannot be inflated: ${String(error)}`);
  }
}
