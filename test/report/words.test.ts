import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { reportWords } from '../../scripts/report-words.ts';

it('a new word in a message is kept, unless it is also a name', () => {
  const listed = new Set(reportWords([]));
  const words = new Set(reportWords(['The xylophone of Ann will grant nothing to Zoë']));
  expect([...words.difference(listed)].filter((word) => !['the', 'of', 'to', 'nothing'].includes(word))).toEqual([
    'xylophone',
  ]);
});

it('no name is listed as a word by itself', () => {
  const names = readFileSync(new URL('../../src/report/names.list', import.meta.url), 'utf8').split('\n');
  expect(reportWords([]).filter((word) => names.includes(word))).toEqual([]);
});
