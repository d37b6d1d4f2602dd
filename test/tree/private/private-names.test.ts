// Tests a directory with more names than fit in a single run or Map.
import { expect, test } from 'vitest';
import { firstPrivateId } from '../../../src/tree/base.ts';
import { PrivateNames } from '../../../src/tree/private/private-names.ts';

test('10,000 names are found and listed, the newest first, after removals and after older entries were repeated', () => {
  const names = new PrivateNames();
  const all = Array.from({ length: 10_000 }, (_, id) => id);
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
