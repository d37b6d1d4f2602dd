// The smoke run of bench:node, which boots three nodes of its own.
import { spawnSync } from 'node:child_process';
import { expect, it } from 'vitest';
import { makeFarm, top } from '../support/farm-under-test.ts';

it('bench:node still runs', () => {
  makeFarm('shared-image');
  const { status, stderr } = spawnSync(process.execPath, ['bench/node/run.mjs', '--smoke'], { cwd: top });
  expect(status, String(stderr)).toBe(0);
});
