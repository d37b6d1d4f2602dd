// Tests the file handle format and tamper detection.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { FileHandles } from '../../../src/protocols/nfs/handles.ts';

const handles = new FileHandles(Buffer.from('one key'));
const u32 = fc.integer({ min: 0, max: 0xffff_ffff });
const fields = fc.record({ owner: u32, generation: u32, object: u32, series: fc.nat(0xff_ffff) });

describe('file handles', () => {
  test('a file handle has 24 bytes, fits NFSv2, and never changes', () => {
    const handle = handles.encode({ owner: 7, generation: 9, object: 0xffff_fffe });
    expect(handle.toString('hex')).toMatchInlineSnapshot(`"000000020000000700000009fffffffe2fac4fb1ab463f03"`);
  });

  test('decoding a file handle returns the fields that were encoded', async () => {
    await fc.assert(
      fc.property(fields, (given) => {
        expect(handles.decode(handles.encode(given))).toEqual(given);
      }),
    );
  });

  test('a file handle with one changed bit is refused', async () => {
    await fc.assert(
      fc.property(fields, fc.nat(191), (given, bit) => {
        const handle = handles.encode(given);
        handle.writeUInt8(handle.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3);
        expect(handles.decode(handle)).toBeUndefined();
      }),
    );
  });

  test.each([
    ['of another farm', new FileHandles(Buffer.from('another key')).encode({ owner: 1, generation: 1, object: 1 })],
    ['that are cut off', handles.encode({ owner: 1, generation: 1, object: 1 }).subarray(0, 23)],
    ['with more behind them', Buffer.concat([handles.encode({ owner: 1, generation: 1, object: 1 }), Buffer.alloc(8)])],
    ['of nothing', Buffer.alloc(0)],
    ['of zeros', Buffer.alloc(24)],
  ])('handles %s are refused', (_, handle) => {
    expect(handles.decode(handle)).toBeUndefined();
  });

  test('file handles are the same from every server with the same key', () => {
    const restarted = new FileHandles(Buffer.from('one key'));
    for (const object of [1, 40_000]) {
      const handle = handles.encode({ owner: 3, generation: 4, object });
      expect(restarted.encode({ owner: 3, generation: 4, object })).toEqual(handle);
      expect(restarted.decode(handle)).toEqual({ owner: 3, generation: 4, object, series: 0 });
    }
  });
});
