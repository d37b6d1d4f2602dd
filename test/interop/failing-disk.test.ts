// The server's disks pause, fail, fill up and lose power under concurrent clients. test/long/failing-disk.test.ts has
// more rounds and seeds.
import { expect, test } from 'vitest';
import { failDisksUnder, roundTimeoutMs } from '../support/failing-disk/run.ts';

const isRoot = process.getuid?.() === 0;
if (!isRoot && process.env['CI'] !== undefined) throw new Error('the test of failing disks cannot run: root is needed');

const rounds = 9;

test.skipIf(!isRoot).each([
  ['private trees and shared paths keep every acknowledged change and every handle', 'nfs'],
  ['the other journals keep every acknowledged entry', 'journals'],
] as const)('%s', { timeout: (rounds + 1) * roundTimeoutMs }, async (_name, load) => {
  const { refused, checked } = await failDisksUnder(load, rounds, Number(process.env['FARM_SEED'] ?? 1));
  expect(refused).toBeGreaterThan(0);
  expect(checked).toBeGreaterThan(100);
});
