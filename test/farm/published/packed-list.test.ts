// Lists that travel in pieces.
import { expect, it } from 'vitest';
import { atOnce } from '../../../src/base/steps.ts';
import { packList, unpackingList } from '../../../src/farm/published/packed-list.ts';

it.each([0, 1, 256, 257, 5000])('a list of %i items comes back whole, with its Buffers, and in as many steps as it has pieces', (length) => {
  const items = Array.from({ length }, (_, index) => ({ index, bytes: Buffer.from(String(index)) }));
  const pieces = packList(items);
  expect(atOnce(unpackingList([...pieces, ...packList(['last'])]))).toEqual([...items, 'last']);
  expect([...unpackingList(pieces)]).toHaveLength(Math.ceil(length / 256));
});
