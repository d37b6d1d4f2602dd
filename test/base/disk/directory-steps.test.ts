import { linkSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { forEachName } from '../../../src/base/disk/directory-steps.ts';
import { runCooperatively, runToCompletion } from '../../../src/base/steps.ts';

test.each([1, 1024, 2500])('each of %i names is visited once, with and without blocking', async (count) => {
  const directory = mkdtempSync(join(tmpdir(), 'farm-names-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const names = Array.from({ length: count }, (_, index) => String(index)).sort();
  writeFileSync(join(directory, '0'), '');
  for (const name of names.slice(1)) linkSync(join(directory, '0'), join(directory, name));
  for (const run of [runCooperatively, runToCompletion]) {
    const seen: string[] = [];
    await run(forEachName(directory, (name) => seen.push(name)));
    expect(seen.sort()).toEqual(names);
  }
});
