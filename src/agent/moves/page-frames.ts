// Carries what criu tells its page server from node to node, in frames, deflated while that pays:
//
//   frame   u8: 0 plain, 1 deflated (RFC 1951) | length u32 | bytes

import type { Readable, Writable } from 'node:stream';
import { promisify } from 'node:util';
import { deflateRaw, inflateRaw } from 'node:zlib';
import { WireError } from '../../base/errors.ts';
import type { Weighing } from '../../cluster/balancing/deflating.ts';
import { isOver, weighed } from '../../cluster/balancing/deflating.ts';
import { readerOf, write } from './lines.ts';

const headBytes = 5;
/** Most bytes in a frame: more gain nothing for deflating at level 1. */
const frameMax = 256 * 1024;

/** `plain`: bytes that criu has sent. `sent`: bytes that went over the network for them. */
export interface Carried {
  plain: number;
  sent: number;
}

const squeeze = promisify<Buffer, { level: number }, Buffer>(deflateRaw);
const unfold = promisify<Buffer, { maxOutputLength: number }, Buffer>(inflateRaw);

/** Sends `from` in frames, and ends `to` after the end of `from`. */
export async function framePages(from: Readable, to: Writable, carried: Carried, weighing: { now: Weighing }, clock: () => number): Promise<void> {
  let stretch = { ...carried, began: clock() };
  for await (const chunk of from.iterator({ destroyOnReturn: false }) as AsyncIterable<Buffer>) {
    for (let at = 0; at < chunk.length; at += frameMax) {
      const plain = chunk.subarray(at, at + frameMax);
      const less = weighing.now.way === 'deflated' ? await squeeze(plain, { level: 1 }) : plain;
      const body = less.length < plain.length ? less : plain;
      const head = Buffer.alloc(headBytes, body === plain ? 0 : 1);
      head.writeUInt32BE(body.length, 1);
      await write(to, Buffer.concat([head, body]));
      carried.plain += plain.length;
      carried.sent += headBytes + body.length;
    }
    const since = { plain: carried.plain - stretch.plain, sent: carried.sent - stretch.sent, spent: clock() - stretch.began };
    if (since.plain < frameMax || !isOver(weighing.now, since)) continue;
    weighing.now = weighed(weighing.now, since);
    stretch = { ...carried, began: clock() };
  }
  to.end();
}

/** Writes the contents of the frames that `from` carries to `to`. Settles after the end of `from`. Throws `WireError` `frame`, `FarmError` `link.down`. */
export async function unframePages(from: Readable, to: Writable): Promise<void> {
  const reader = readerOf(from);
  while (!(await reader.isAtEnd())) {
    const head = await reader.block(headBytes);
    const [kind, length] = [head.readUInt8(), head.readUInt32BE(1)];
    if (kind > 1 || length > frameMax * 2) throw new WireError('frame', 0, `kind ${kind} with ${length} bytes`);
    const body = await reader.block(length);
    await write(to, kind === 0 ? body : await inflated(body));
  }
}

async function inflated(body: Buffer): Promise<Buffer> {
  try {
    return await unfold(body, { maxOutputLength: frameMax });
  } catch (error) {
    throw new WireError('frame', headBytes, `cannot be inflated: ${String(error)}`);
  }
}
