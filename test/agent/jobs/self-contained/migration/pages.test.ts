// Tests memory transfer: framing, adaptive compression and pre-copy rounds.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { PassThrough, Readable, Writable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { setImmediate as turn } from 'node:timers/promises';
import { deflateRawSync } from 'node:zlib';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  initialCompression,
  isRunComplete,
  nextCompression,
} from '../../../../../src/agent/balancing-rules/adaptive-compression.ts';
import { shouldPrecopyAgain } from '../../../../../src/agent/jobs/self-contained/migration/outgoing-migration.ts';
import { framePages, unframePages } from '../../../../../src/agent/jobs/self-contained/migration/page-frames.ts';
import { WireError } from '../../../../../src/base/errors.ts';

describe('pages on the wire', () => {
  const frame = (kind: number, body: Buffer): Buffer => {
    const head = Buffer.alloc(5);
    head.writeUInt8(kind);
    head.writeUInt32BE(body.length, 1);
    return Buffer.concat([head, body]);
  };
  const read = async (bytes: Buffer, piece: number): Promise<Buffer> => {
    const stream = new PassThrough();
    for (let at = 0; at < bytes.length; at += piece) stream.write(bytes.subarray(at, at + piece));
    stream.end();
    const out = new PassThrough();
    const [said] = await Promise.all([buffer(out), unframePages(stream, out).finally(() => out.end())]);
    return said;
  };

  test('pages are reassembled from arbitrary chunks', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.uint8Array({ minLength: 1, maxLength: 300 }), { maxLength: 5 }),
        fc.integer({ min: 1, max: 64 }),
        async (bodies, piece) => {
          const plain = bodies.map((body) => Buffer.from(body));
          const bytes = Buffer.concat(
            plain.map((body, index) => (index % 2 === 0 ? frame(0, body) : frame(1, deflateRawSync(body)))),
          );
          expect(await read(bytes, piece)).toEqual(Buffer.concat(plain));
        },
      ),
      { numRuns: 30 },
    );
  });

  test.each([
    ['plain', { ...initialCompression, length: Number.POSITIVE_INFINITY }],
    ['deflated', { ...initialCompression, mode: 'deflated', length: 400_000 }],
  ] as const)(
    'pages arrive as criu sent them, through a slow network and a slow page server: %s',
    async (_way, begin) => {
      const said = Buffer.concat([
        Buffer.alloc(700_000, 'much that shrinks '),
        randomBytes(900_000),
        Buffer.alloc(3, 'end'),
      ]);
      await fc.assert(
        fc.property(fc.integer({ min: 2000, max: 400_000 }), fc.integer({ min: 1, max: 5 }), async (piece, turns) => {
          const slow = (parts: Buffer[], next?: PassThrough) =>
            new Writable({
              highWaterMark: 50_000,
              async write(chunk: Buffer, _encoding, done) {
                for (let count = 0; count < turns; count += 1) await turn();
                parts.push(chunk);
                next?.write(chunk);
                done();
              },
              final: (done) => void done(next?.end() && null),
            });
          const network = new PassThrough();
          const heard: Buffer[] = [];
          const carried = { plain: 0, sent: 0 };
          const sent: Buffer[] = [];
          const pieces = Array.from({ length: Math.ceil(said.length / piece) }, (_none, index) =>
            said.subarray(index * piece, (index + 1) * piece),
          );
          const pageServer = slow(heard);
          await Promise.all([
            framePages(
              Readable.from(pieces, { objectMode: false }),
              slow(sent, network),
              carried,
              { now: begin },
              () => 0,
            ),
            unframePages(network, pageServer).then(() => new Promise<void>((resolve) => pageServer.end(resolve))),
          ]);
          expect(Buffer.concat(heard).equals(said)).toBe(true);
          expect(carried).toEqual({ plain: said.length, sent: Buffer.concat(sent).length });
        }),
        { numRuns: 8 },
      );
    },
  );

  test('the page stream completes even if the socket ends under back pressure', async () => {
    const server = createServer({ allowHalfOpen: true }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const { port } = server.address() as AddressInfo;
    const criu = connect(port, '127.0.0.1');
    const [found]: Socket[] = await once(server, 'connection');
    const waiting: (() => void)[] = [];
    const stuck = new Writable({ write: (_chunk, _encoding, done) => void waiting.push(done) });
    const carried = { plain: 0, sent: 0 };
    const done = framePages(found!, stuck, carried, { now: initialCompression }, () => 0);
    criu.end(Buffer.alloc(1_000_000, 'x'));
    await once(criu, 'finish');
    let over = false;
    void done.then(() => {
      over = true;
    });
    while (!over) {
      await turn();
      waiting.shift()?.();
    }
    expect(carried.plain).toBe(1_000_000);
    criu.destroy();
    server.close();
  });

  test.each([3, 6])('a frame truncated after %i bytes is an error', async (length) => {
    await expect(read(frame(0, Buffer.from('abc')).subarray(0, length), 64)).rejects.toMatchObject({ code: 'frame' });
  });

  test('a failure to send pages is an error', async () => {
    const broken = new Writable({ write: (_chunk, _encoding, done) => done(new Error('gone')) });
    broken.on('error', () => {});
    await expect(
      framePages(
        Readable.from([Buffer.alloc(1_000_000)]),
        broken,
        { plain: 0, sent: 0 },
        { now: initialCompression },
        () => 0,
      ),
    ).rejects.toThrow('gone');
  });

  test.each([
    ['of an unknown kind', frame(2, Buffer.from('x'))],
    ['too long', Buffer.from([0, 0x7f, 0xff, 0xff, 0xff, 1])],
    ['not deflated', frame(1, Buffer.from('no'))],
    ['larger than a frame when they are inflated', frame(1, deflateRawSync(Buffer.alloc(2 ** 20)))],
  ])('pages that are %s are refused', async (_what, bytes) => {
    await expect(read(bytes, 64)).rejects.toThrow(WireError);
  });
});

describe('compression', () => {
  const trial = initialCompression.length;
  /** Returns the fraction of `total` bytes that gets compressed, at compression ratio `part`. Rates are in bytes/ms. */
  const went = (
    total: number,
    { part, deflate, network, buffers = 0 }: { part: number; deflate: number; network: number; buffers?: number },
  ) => {
    const bytes = { deflated: 0, plain: 0 };
    let weighing = initialCompression;
    for (let done = 0; done < total; done += weighing.length) {
      const { mode, length } = weighing;
      bytes[mode] += length;
      const sent = mode === 'plain' ? length : length * part;
      weighing = nextCompression(weighing, {
        plain: length,
        sent,
        spent: Math.max((sent - (done === 0 ? buffers : 0)) / network, mode === 'plain' ? 0 : length / deflate),
      });
    }
    return bytes.deflated / (bytes.deflated + bytes.plain);
  };

  test.each([
    ['text over Fast Ethernet is deflated', { part: 0.25, deflate: 60_000, network: 12_000 }, [0.8, 1]],
    [
      'hex digits are deflated, although the first bytes vanish in buffers',
      { part: 0.57, deflate: 60_000, network: 12_000, buffers: 2e6 },
      [0.8, 1],
    ],
    ['text over Gigabit Ethernet is not deflated', { part: 0.25, deflate: 60_000, network: 118_000 }, [0, 0]],
    ['text from a slow processor is not deflated', { part: 0.25, deflate: 4000, network: 12_000 }, [0, 0.1]],
    ['noise is not deflated', { part: 1, deflate: 60_000, network: 12_000 }, [0, 0.1]],
    [
      'memory that would shrink only a little is not deflated',
      { part: 0.95, deflate: 60_000, network: 12_000 },
      [0, 0.1],
    ],
  ] as const)('%s', (_what, speeds, [least, most]) => {
    const share = went(1000 * 2 ** 20, speeds);
    expect(share).toBeGreaterThanOrEqual(least);
    expect(share).toBeLessThanOrEqual(most);
  });

  test('deflating is retried periodically, because compressibility varies', () => {
    const noise = { plain: 100, sent: 100, spent: 10 };
    const text = { plain: 100, sent: 20, spent: 2 };
    const afterNoise = [noise, noise, noise].reduce(nextCompression, initialCompression);
    expect(afterNoise.mode).toBe('plain');
    expect(afterNoise.length).toBeGreaterThan(trial);
    const again = nextCompression(afterNoise, noise);
    expect(again).toMatchObject({ mode: 'deflated', length: trial });
    expect(nextCompression(again, text).mode).toBe('deflated');
  });

  test('compression stops as soon as the data is incompressible', () => {
    const trying = { mode: 'deflated', length: 4 * 2 ** 20, rates: {} } as const;
    expect(isRunComplete(trying, { plain: 1000, sent: 999 })).toBe(true);
    expect(isRunComplete(trying, { plain: 1000, sent: 500 })).toBe(false);
    expect(isRunComplete(initialCompression, { plain: 1000, sent: 1000 })).toBe(false);
  });

  test('the first bytes are sent uncompressed, so small jobs are never compressed', () => {
    expect(initialCompression.mode).toBe('plain');
  });
});

describe('pre-copy rounds', () => {
  const mebibyte = 2 ** 20;
  const round = (sent: number, written: number) => ({ sent: sent * mebibyte, written: written * mebibyte });
  test.each([
    ['a small job gets no round of pre-copy', 4, [], false],
    ['a large job gets a first round of pre-copy', 64, [], true],
    ['another round is made while each leaves clearly less', 64, [round(64, 30), round(30, 14)], true],
    ['another round is not made if it would hardly be shorter than the last', 64, [round(64, 60)], false],
    ['another round is not made for a job that has written little since', 64, [round(64, 3)], false],
    [
      'rounds of pre-copy do not go on for ever',
      10_000,
      [round(9000, 5000), round(5000, 3000), round(3000, 1500), round(1500, 700), round(700, 300)],
      false,
    ],
  ])('%s', (_what, memory, rounds, expected) => {
    expect(shouldPrecopyAgain(memory * mebibyte, rounds)).toBe(expected);
  });
});
