// Checks the index of locked ranges against a plain list.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { overlap } from '../../../src/protocols/nlm/byte-ranges.ts';
import { RangeIndex } from '../../../src/protocols/nlm/range-index.ts';

const rangeOf = (start: number, more: number, key: string) => ({
  start: BigInt(start),
  end: BigInt(start + more),
  key,
});
type Item = ReturnType<typeof rangeOf>;
const anyRange = fc.tuple(fc.nat(40), fc.nat(8), fc.constantFrom('a', 'b', 'c')).map((values) => rangeOf(...values));

test("the index finds another owner's range if and only if a linear search does", async () => {
  await fc.assert(
    fc.property(fc.array(fc.tuple(anyRange, anyRange), { maxLength: 80, size: 'max' }), (steps) => {
      const index = new RangeIndex<Item>();
      const list = new Map<string, Item>();
      for (const [item, asked] of steps) {
        if (list.delete(`${item.start}${item.key}`)) index.delete(item);
        else {
          list.set(`${item.start}${item.key}`, item);
          index.add(item);
        }
        const possible = [...list.values()].filter((one) => one.key !== asked.key && overlap(one, asked));
        expect(possible.length > 0 ? possible : [undefined]).toContain(index.find(asked, asked.key));
      }
    }),
  );
});

test('a search among 10,000 ranges inserted in order visits only a few', () => {
  const index = new RangeIndex<Item>();
  const seen = new Set<number>();
  for (let start = 0; start < 20_000; start += 2) {
    index.add({
      end: BigInt(start),
      key: 'a',
      get start() {
        seen.add(start);
        return this.end;
      },
    });
  }
  seen.clear();
  expect(index.find(rangeOf(10_001, 0, 'b'), 'b')).toBeUndefined();
  expect(seen.size).toBeLessThan(100);
});
