// Tests what `farm init` makes of its options.
import { existsSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { initFarm } from '../../../src/config/edit/init-farm.ts';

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

/** Creates a farm in a directory that already has some recipes. */
function initWithImage(image: string) {
  const directory = mkdtempSync(join(tmpdir(), 'farm-init-'));
  for (const [name, from] of Object.entries({ art: 'classroom', studio: './art.yaml', compute: 'debian-13' }))
    writeFileSync(join(directory, `${name}.yaml`), `from: ${from}\n`);
  const { farm, proposals } = initFarm(directory, { interface: 'eth1', address: '10.11.0.1/24', image }, []);
  return { profile: farm.profiles[0], said: proposals.join('\n') };
}

it.each(['classroom', 'art', 'studio'])('the PCs of a classroom forget: %s', (image) => {
  const { profile, said } = initWithImage(image);
  expect(profile?.forget).toEqual({ except: [] });
  expect(profile).toMatchObject({ lockAfterMinutes: 10, logOutAfterMinutes: 30, kernelArgs: ['quiet'] });
  expect(profile?.shared.map(({ path }) => path)).toEqual(['/home']);
  expect(said).toMatch(/^forget true: /m);
});

it.each(['debian-13', 'compute'])('the PCs of any other farm keep their changes: %s', (image) => {
  const { profile, said } = initWithImage(image);
  expect(profile?.forget).toBeUndefined();
  expect(profile?.shared.map(({ path }) => path)).toEqual(['/home']);
  expect(said).not.toContain('forget');
});

it.each([
  [{}, 'sealed', 'off'],
  [{ image: 'classroom' }, 'sealed', 'off'],
  [{ switches: { sealed: true } }, 'sealed', 'off'],
  [{ switches: { sealed: false } }, 'open', 'off'],
  [{ switches: { sealed: false }, migrate: true }, 'open', 'users'],
])('with the options %j, a farm is %s, and has adopt: %s', (options, trust, adopt) => {
  const directory = mkdtempSync(join(tmpdir(), 'farm-init-'));
  const { farm } = initFarm(directory, { interface: 'eth1', address: '10.11.0.1/24', ...options }, []);
  expect(farm.trust).toBe(trust);
  expect(farm.profiles[0]?.openmosix).toEqual({ adopt, people_first: true });
});
