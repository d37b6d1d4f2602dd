// Record marking: RPC messages in fragments and chunks of any size. RFC 5531 11.

import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { BufferPool } from '../../../src/base/buffer-pool.ts';
import { WireError } from '../../../src/base/errors.ts';
import { RecordReader } from '../../../src/protocols/rpc/record.ts';

function fragment(bytes: Buffer, last: boolean): Buffer {
  const header = Buffer.alloc(4);
  header.writeUInt32BE(((last ? 0x8000_0000 : 0) | bytes.length) >>> 0);
  return Buffer.concat([header, bytes]);
}

function* records(reader: RecordReader): Iterable<Buffer> {
  for (let record = reader.next(); record !== undefined; record = reader.next()) yield record;
}

function readAll(chunks: readonly Buffer[], most = 1000): Buffer[] {
  const reader = new RecordReader(most);
  return chunks.flatMap((chunk) => {
    reader.push(chunk);
    return [...records(reader)];
  });
}

describe('record marking', () => {
  test('fragmented records are reassembled wherever the stream is split', () => {
    const stream = Buffer.concat([
      fragment(Buffer.from('first '), false),
      fragment(Buffer.from('record '), false),
      fragment(Buffer.from('in three'), true),
      fragment(Buffer.from('second'), true),
    ]);
    for (let at = 0; at <= stream.length; at += 1) {
      const got = readAll([stream.subarray(0, at), stream.subarray(at)]);
      expect(got.map(String)).toEqual(['first record in three', 'second']);
    }
  });

  test('records arriving byte by byte are reassembled', () => {
    const stream = Buffer.concat([
      fragment(Buffer.from('one'), true),
      fragment(Buffer.alloc(0), true),
      fragment(Buffer.from('two'), true),
    ]);
    expect(readAll(Array.from(stream, (byte) => Buffer.from([byte]))).map(String)).toEqual(['one', '', 'two']);
  });

  test('random records in random fragments and chunks are reassembled', async () => {
    const bytes = fc.uint8Array({ maxLength: 40 }).map((array) => Buffer.from(array));
    await fc.assert(
      fc.property(
        fc.array(fc.array(bytes, { minLength: 1, maxLength: 4 }), { maxLength: 5 }),
        fc.array(fc.integer({ min: 1, max: 30 }), { minLength: 1 }),
        (input, cuts) => {
          const stream = Buffer.concat(
            input.flatMap((parts) => parts.map((part, index) => fragment(part, index === parts.length - 1))),
          );
          const chunks: Buffer[] = [];
          for (let at = 0, cut = 0; at < stream.length; cut += 1) {
            const length = cuts[cut % cuts.length] ?? 1;
            chunks.push(stream.subarray(at, at + length));
            at += length;
          }
          expect(readAll(chunks).map(String)).toEqual(input.map((parts) => String(Buffer.concat(parts))));
        },
      ),
    );
  });

  test('records that arrive together are returned one at a time', () => {
    const reader = new RecordReader(100);
    reader.push(Buffer.concat([fragment(Buffer.from('a'), true), fragment(Buffer.from('b'), true)]));
    reader.push(fragment(Buffer.from('c'), true));
    expect([reader.next(), reader.next(), reader.next(), reader.next()].map((record) => record?.toString())).toEqual([
      'a',
      'b',
      'c',
      undefined,
    ]);
  });

  test('a record that arrives in one chunk is not copied', () => {
    const chunk = fragment(Buffer.from('view'), true);
    const [record] = readAll([chunk]);
    chunk.write('seen', 4);
    expect(String(record)).toBe('seen');
  });

  test.each([
    ['a fragment above the limit', [fragment(Buffer.alloc(1001), true)]],
    ['fragments that are above it together', [fragment(Buffer.alloc(600), false), fragment(Buffer.alloc(600), true)]],
    ['the claim alone, without the bytes', [Buffer.from('ffffffff', 'hex')]],
  ])('the reader refuses %s', (_, chunks) => {
    expect(() => readAll(chunks)).toThrow(WireError);
  });

  test('a record split into thousands of parts is refused', () => {
    const stream = Buffer.concat(Array.from({ length: 10_000 }, () => fragment(Buffer.from('x'), false)));
    expect(() => readAll([stream], 1_000_000)).toThrow(WireError);
  });
});

test('a large record keeps its pooled memory until it is released', () => {
  const records = new RecordReader(1 << 20, new BufferPool());
  const receive = (letter: string): Buffer => {
    const bytes = Buffer.alloc(100_004, letter);
    bytes.writeUInt32BE(0x8000_0000 + 100_000);
    for (let at = 0; at < bytes.length; at += 30_000) records.push(bytes.subarray(at, at + 30_000));
    return records.next() ?? Buffer.alloc(0);
  };
  const first = receive('a');
  const second = receive('b');
  expect(first.toString()).toBe('a'.repeat(100_000));
  records.release(first);
  const third = receive('c');
  expect(third.buffer).toBe(first.buffer);
  expect([second.toString(), third.toString()]).toEqual(['b'.repeat(100_000), 'c'.repeat(100_000)]);
});

test('a large record offers its unfilled part, unless earlier chunks are still waiting', () => {
  const records = new RecordReader(1 << 20, new BufferPool());
  const stream = fragment(Buffer.alloc(100_000, 'a'), true);
  records.push(stream.subarray(0, 10_004));
  expect(records.next()).toBeUndefined();
  records.push(stream.subarray(10_004, 20_004));
  expect(records.room()).toBeUndefined();
  expect(records.next()).toBeUndefined();
  const room = records.room() ?? Buffer.alloc(0);
  records.push(room.fill('b'));
  const record = records.next();
  expect(record?.toString()).toBe('a'.repeat(20_000) + 'b'.repeat(80_000));
  expect(record?.buffer).toBe(room.buffer);
  expect(records.room()).toBeUndefined();
});
