// Tests a directory with more names than fit in a single run or hash table.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { firstPrivateId } from '../../../src/vfs/base.ts';
import { type PrivateEntry, PrivateNames } from '../../../src/vfs/private/private-names.ts';

test('20,000 names are found and listed, the newest first, after removals and after older entries were repeated', () => {
  const names = new PrivateNames();
  const all = Array.from({ length: 20_000 }, (_, id) => id);
  const enter = (id: number) => names.set(`f${id}`, id, firstPrivateId + id);
  const isRemoved = (id: number) => id % 3 === 0 || (id > 1000 && id < 2000);
  for (const id of all) enter(id);
  for (const id of all.filter(isRemoved)) names.delete(`f${id}`);
  for (const id of all) if (id % 100 === 0) enter(id);
  const left = all.filter((id) => !isRemoved(id) || id % 100 === 0);
  expect(all.filter((id) => names.has(`f${id}`))).toEqual(left);
  const listed: number[] = [];
  for (
    let [entry] = names.listed(0);
    entry !== undefined && listed.length < all.length;
    [entry] = names.listed(entry.cookie)
  )
    listed.push(entry.id);
  expect(listed).toEqual(left.reverse());
});

test('any series of changes leaves the names that a Map would have, in the order of their cookies', async () => {
  const name = fc.oneof(
    fc.nat(400).map((number) => `f${number}`),
    fc.constantFrom('', 'f1/f2', '/', 'f', '\xff'),
  );
  const change = fc.record({
    kind: fc.constantFrom('set', 'batch', 'older', 'delete', 'hide'),
    batch: fc.uniqueArray(name, { minLength: 1, maxLength: 64, size: 'max' }),
  });
  await fc.assert(
    fc.property(fc.array(change, { maxLength: 30, size: 'max' }), (changes) => {
      const names = new PrivateNames();
      const model = new Map<string, PrivateEntry>();
      const follow = (kind: string, each: string, entry: Exclude<PrivateEntry, string>) => {
        if (kind === 'set' || kind === 'older') names.set(each, entry.id, entry.cookie);
        if (kind === 'delete' || kind === 'hide') names[kind](each);
        if (kind === 'delete') model.delete(each);
        else model.set(each, kind === 'hide' ? 'whiteout' : entry);
      };
      let count = 0;
      for (const { kind, batch } of changes) {
        const ids = batch.map(() => ++count);
        const cookies = ids.map((id) => firstPrivateId + 10_000 + (kind === 'older' ? -id : id));
        if (kind === 'batch') names.setAll(batch, ids, cookies);
        for (const [at, each] of batch.entries()) follow(kind, each, { id: ids[at] ?? 0, cookie: cookies[at] ?? 0 });
      }
      const used = changes.flatMap(({ batch }) => batch);
      expect(used.map((each) => names.get(each))).toEqual(used.map((each) => model.get(each)));
      const entries = [...model].flatMap(([each, entry]) => (entry === 'whiteout' ? [] : [{ name: each, ...entry }]));
      const newestFirst = entries.sort((one, other) => other.cookie - one.cookie);
      expect([...names.listed(0)].map(({ name, id }) => [name, id])).toEqual(
        newestFirst.map(({ name, id }) => [name, id]),
      );
    }),
  );
});
