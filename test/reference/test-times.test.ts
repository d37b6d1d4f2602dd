// Tests the timing table printed at the end of `npm test`.

import { join } from 'node:path';
import { expect, it } from 'vitest';
import { top } from './logged.ts';

it('lists the slowest first, unfinished runs, and totals per part', async () => {
  const { timesTable } = await import(join(top, 'scripts/test-times.mjs'));
  const lines = [
    { part: 'unit', name: 'a', at: 1000 },
    { part: 'unit', name: 'b', at: 1000 },
    { part: 'unit', name: 'a', at: 3000, seconds: 2 },
    { part: 'unit', name: 'b', at: 6000, seconds: 5 },
    { part: 'interop', name: 'c', at: 6000 },
  ];
  expect(timesTable(lines, 9000).split('\n')).toEqual([
    '',
    'seconds  the slowest',
    '    5.0  unit  b',
    '    3.0  interop  c (has not ended)',
    '    2.0  unit  a',
    '',
    'seconds  by clock  part',
    '    7.0       5.0  unit, 2 files',
    '    3.0       3.0  interop, 1 file',
    '',
  ]);
});

it('lists at most 30 entries', async () => {
  const { timesTable } = await import(join(top, 'scripts/test-times.mjs'));
  const lines = Array.from({ length: 40 }, (_, at) => ({ part: 'unit', name: `file${at}`, at: 1000, seconds: at }));
  expect(timesTable(lines, 9000).match(/ file\d+$/gm)).toHaveLength(30);
});
