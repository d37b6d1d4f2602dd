// Splits tables into rows and cells.
import { expect, it } from 'vitest';
import { csvRows } from '../../../src/nodes/import/csv-rows.ts';

it.each([';', '|', '\t'])('no-break spaces may surround a quoted cell before %j', (separator) => {
  const line = ['a', '\u00a0"b\u00a0c"\u00a0', '"d" \u202f'].join(separator);
  const rows = csvRows(`${line}\n${line}`, { index: 0, separator }, 'list');
  expect(rows).toEqual([1, 2].map((number) => ({ line: number, cells: ['a', 'b\u00a0c', 'd'] })));
});
