// The stamp of a journal tells whether a scan for conflicts has seen all of its lines.
import { appendFileSync, mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { journalStamp, nodeOfStamp, stampBeforeScan } from '../../../src/conflicts/scan/stamps.ts';

test('a journal whose next line could keep its size and time is scanned again', () => {
  const trees = mkdtempSync(join(tmpdir(), 'farm-test-'));
  const isTrusted = (now: number) => stampBeforeScan(trees, 'n1', now) === journalStamp(trees, 'n1');
  expect(isTrusted(Date.now())).toBe(true);
  mkdirSync(join(trees, 'n1'));
  writeFileSync(join(trees, 'n1/journal'), '[]\n');
  expect(isTrusted(Date.now())).toBe(true);
  appendFileSync(join(trees, 'n1/journal'), Buffer.alloc(4096));
  const now = Date.now();
  expect([isTrusted(now), isTrusted(now + 2000)]).toEqual([false, true]);
  expect(nodeOfStamp(stampBeforeScan(trees, 'n1', now))).toBe('n1');
});
