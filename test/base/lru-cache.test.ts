// Tests the LRU cache against a list in the order of use.
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { LruCache } from '../../src/base/lru-cache.ts';

type Entry = readonly [key: number, value: { weight: number }];

const operation = fc.record({
  kind: fc.constantFrom('set', 'set', 'set', 'set', 'get', 'get', 'peek', 'update', 'delete', 'clear'),
  key: fc.nat({ max: 8 }),
  weight: fc.nat({ max: 12 }),
});
const limits = fc.record(
  { maxEntries: fc.integer({ min: 1, max: 6 }), maxWeight: fc.nat({ max: 30 }) },
  { requiredKeys: [] },
);

it('a cache evicts the least recently used entries, and no more than its limits require', async () => {
  await fc.assert(
    fc.property(limits, fc.array(operation, { maxLength: 200, size: 'max' }), (limit, operations) => {
      const evicted: Entry[] = [];
      const cache = new LruCache<number, Entry[1]>({
        ...limit,
        weigh: ({ weight }) => weight,
        onEvict: (key, value) => evicted.push([key, value]),
      });
      let model: Entry[] = [];
      const isOverLimit = (): boolean =>
        model.length > (limit.maxEntries ?? Number.POSITIVE_INFINITY) ||
        model.reduce((sum, [, { weight }]) => sum + weight, 0) > (limit.maxWeight ?? Number.POSITIVE_INFINITY);
      for (const { kind, key, weight } of operations) {
        const found = model.find(([each]) => each === key);
        const others = model.filter((entry) => entry !== found);
        const dropped: Entry[] = [];
        switch (kind) {
          case 'set':
            cache.set(key, { weight });
            model = [...others, [key, { weight }]];
            while (model.length > 1 && isOverLimit()) dropped.push(model.shift()!);
            break;
          case 'get':
            expect(cache.get(key)).toEqual(found?.[1]);
            if (found !== undefined) model = [...others, found];
            break;
          case 'peek':
            expect(cache.peek(key)).toEqual(found?.[1]);
            break;
          case 'update':
            cache.update(key, (value) => Object.assign(value, { weight }));
            if (found !== undefined) found[1].weight = weight;
            break;
          case 'delete':
            expect(cache.delete(key)).toBe(found !== undefined);
            model = others;
            break;
          case 'clear':
            cache.clear();
            model = [];
        }
        expect([[...cache], evicted.splice(0)]).toEqual([model, dropped]);
      }
    }),
  );
});
