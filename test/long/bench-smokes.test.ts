// The smoke runs of the benchmarks that boot nodes of their own.
import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { makeFarm, top } from '../support/farm-under-test.ts';

it.each(['boot', 'node'])('bench:%s still runs', (name) => {
  makeFarm('shared-image');
  const { status, stderr } = spawnSync(process.execPath, [`bench/${name}/run.mjs`, '--smoke'], { cwd: top });
  expect(status, String(stderr)).toBe(0);
});
