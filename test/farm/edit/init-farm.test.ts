// Tests what `farm init` makes of its options.
import { existsSync, mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { initFarm } from '../../../src/farm/edit/init-farm.ts';

it.each([
  ['range', '10.12.0.10-10.12.0.20'],
  ['address', '10.11.0.0/24'],
  ['name', 'my lab'],
])('names --%s, and creates nothing', (option, value) => {
  const directory = join(tmpdir(), `farm-init-${process.pid}-${option}`);
  expect(() => initFarm(directory, { interface: 'eth1', address: '10.11.0.1/24', [option]: value }, [])).toThrow(
    expect.objectContaining({
      code: 'config.invalid',
      message: expect.stringMatching(`^--${option}: `),
      hint: expect.stringMatching(/^correct the option/),
    }),
  );
  expect(existsSync(directory)).toBe(false);
});

it.each([
  ['classroom', { except: [] }],
  ['debian-13', undefined],
])('only the nodes of a classroom forget, and init says so: %s', (image, forget) => {
  const directory = mkdtempSync(join(tmpdir(), 'farm-init-'));
  const { farm, proposals } = initFarm(directory, { interface: 'eth1', address: '10.11.0.1/24', image }, []);
  expect(farm.profiles[0]?.forget).toEqual(forget);
  expect(farm.profiles[0]?.shared.map(({ path }) => path)).toEqual(['/home']);
  expect(proposals.some((line) => line.startsWith('forget true: '))).toBe(forget !== undefined);
});
