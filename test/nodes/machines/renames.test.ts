// Tests which name a stored record gets after an edit of farm.yaml.
import { expect, it } from 'vitest';
import { followRenames } from '../../../src/nodes/machines/renames.ts';

it.each([
  ['a rename', { desk: 'A', n2: 'B' }, ['desk', 'n2']],
  ['a swap', { n1: 'B', n2: 'A' }, ['n2', 'n1']],
  ['a new NIC', { n1: 'C', n2: 'B' }, ['n1', 'n2']],
  ['a lost line', { n2: 'B' }, ['n1', 'n2']],
  ["a rename to a removed node's name", { n1: 'B' }, [undefined, 'n1']],
])('follows %s', (_, present, names) => {
  expect(['n1', 'n2'].map(followRenames({ n1: 'A', n2: 'B' }, present))).toEqual(names);
});
