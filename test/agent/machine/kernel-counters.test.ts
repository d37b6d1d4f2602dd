import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readCounters } from '../../../src/agent/machine/kernel-counters.ts';

test('a file is read anew and whole each time, whatever its length', () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'farm-counters-'));
  const path = join(directory.path, 'stat');
  for (const text of ['short\n', 'cpu0 1 2 3\n'.repeat(10_000), 'short again\n']) {
    writeFileSync(path, text);
    expect(readCounters(path)).toBe(text);
  }
});

test("the kernel's counters advance, and a file that it lacks is empty", async () => {
  const first = readCounters('/proc/uptime');
  await expect.poll(() => readCounters('/proc/uptime')).not.toBe(first);
  expect(readCounters('/proc/pressure/none')).toBe('');
});
