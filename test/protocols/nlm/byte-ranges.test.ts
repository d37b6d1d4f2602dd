// Checks byte ranges against a per-byte model.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  extentOf,
  type HeldRange,
  type LockKind,
  lastByte,
  type Range,
  rangeOf,
  rangesWithin,
  spliceForLock,
} from '../../../src/protocols/nlm/byte-ranges.ts';

const size = 24;
const range = fc
  .tuple(fc.nat(size - 1), fc.nat(size - 1))
  .map(([one, other]) => ({ start: BigInt(Math.min(one, other)), end: BigInt(Math.max(one, other)) }));
const kind = fc.constantFrom('shared' as const, 'exclusive' as const, undefined);

/** Applies a range operation to the per-byte model. */
function paint(
  cells: (boolean | undefined)[],
  { start, end }: { start: bigint; end: bigint },
  exclusive: boolean | undefined,
): void {
  for (let at = Number(start); at <= Number(end); at += 1) cells[at] = exclusive;
}

function withRange(held: readonly HeldRange[], where: Range, what: LockKind): readonly HeldRange[] {
  const { from, count, by } = spliceForLock(held, where, what);
  return [...held.slice(0, from), ...by, ...held.slice(from + count)];
}

function cellsOf(held: readonly HeldRange[]): (boolean | undefined)[] {
  const cells: (boolean | undefined)[] = Array.from({ length: size });
  for (const one of held) paint(cells, one, one.exclusive);
  return cells;
}

describe('ranges', () => {
  test('ranges match the per-byte model, and are sorted, disjoint and merged', async () => {
    await fc.assert(
      fc.property(fc.array(fc.tuple(range, kind), { maxLength: 30 }), (steps) => {
        let held: readonly HeldRange[] = [];
        const cells: (boolean | undefined)[] = Array.from({ length: size });
        for (const [where, what] of steps) {
          held = withRange(held, where, what);
          paint(cells, where, what === undefined ? undefined : what === 'exclusive');
          expect(cellsOf(held)).toEqual(cells);
          for (const [index, one] of held.entries()) {
            expect(one.start <= one.end).toBe(true);
            const before = held[index - 1];
            if (before === undefined) continue;
            expect(before.end < one.start).toBe(true);
            expect(before.end + 1n === one.start && before.exclusive === one.exclusive).toBe(false);
          }
        }
      }),
    );
  });

  test('`within` checks exactly the given bytes', async () => {
    await fc.assert(
      fc.property(fc.array(fc.tuple(range, kind), { maxLength: 10 }), range, (steps, asked) => {
        const held = steps.reduce<readonly HeldRange[]>((all, [where, what]) => withRange(all, where, what), []);
        const cells = cellsOf(held).map((cell, at) =>
          at >= Number(asked.start) && at <= Number(asked.end) ? cell : undefined,
        );
        expect(cellsOf(rangesWithin(held, asked))).toEqual(cells);
      }),
    );
  });

  test.each([
    ['length 0 is to the end', 5n, 0n, 5n, lastByte],
    ['one byte', 5n, 1n, 5n, 5n],
    ['up to the last byte', lastByte, 1n, lastByte, lastByte],
    ['2^64-1 is to the end', 1n, 2n ** 64n - 1n, 1n, lastByte],
    ['the whole file', 0n, 0n, 0n, lastByte],
  ])('%s', (_, offset, length, start, end) => {
    expect(rangeOf({ offset, length })).toEqual({ start, end });
    expect(rangeOf(extentOf({ start, end }))).toEqual({ start, end });
  });

  test('a range starting at 2^63 is refused', () => {
    expect(rangeOf({ offset: lastByte + 1n, length: 1n })).toBeUndefined();
  });
});
