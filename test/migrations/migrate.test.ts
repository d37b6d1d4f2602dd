// Tests the numbers of the stored format, and the step that finds out whether the nodes have booted sealed.
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { mac } from '../../src/base/addresses.ts';
import { silentLog } from '../../src/base/log.ts';
import { currentFormat, storedFormat } from '../../src/config/format.ts';
import { trustInForce } from '../../src/config/trust-in-force.ts';
import { migrate, steps } from '../../src/migrations/migrate.ts';
import { BootStateStore } from '../../src/nodes/machines/boot-state-store.ts';
import type { Observation } from '../../src/nodes/machines/observed.ts';
import { makeImage } from '../support/made-image.ts';

const dayMs = 86_400_000;
const sealedAtMs = 1000 * dayMs;

function farmWith(files: Readonly<Record<string, string>>): string {
  const directory = mkdtempSync(join(tmpdir(), 'farm-migrate-'));
  mkdirSync(join(directory, 'state'));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, 'state', name), text);
  return directory;
}

async function noteBoot(directory: string, at: number, stages: readonly Observation['stage'][]): Promise<void> {
  const store = new BootStateStore(directory, silentLog);
  for (const stage of stages) store.note({ mac: mac('52:54:00:00:00:01'), stage, at });
  await store.close();
}

it('has a step for each format', () => {
  expect(steps.length).toBe(currentFormat);
});

it('records no policy for a farm that has never served', () => {
  const directory = farmWith({});
  migrate(directory);
  expect([storedFormat(directory), trustInForce(directory)]).toEqual([currentFormat, undefined]);
});

it.each([
  ['has never been sealed', false, 0, ['dhcp', 'root'], 'open'],
  ['has booted a node through a tunnel', true, -1000, ['dhcp', 'root'], 'sealed'],
  ['has refused a tunnel since', true, dayMs, ['dhcp'], 'sealed'],
  ['has been opened again', true, dayMs, ['dhcp', 'root'], 'open'],
] as const)('finds the policy of a farm that %s', async (_, hasTunnels, afterMs, stages, trust) => {
  const directory = farmWith(hasTunnels ? { tunnels: '' } : {});
  if (hasTunnels) utimesSync(join(directory, 'state/tunnels'), sealedAtMs / 1000, sealedAtMs / 1000);
  await noteBoot(directory, sealedAtMs + afterMs, stages);
  migrate(directory);
  expect(trustInForce(directory)).toBe(trust);
});

it.each([
  ['name: lab', 'open'],
  ['sealed: false', 'open'],
  ['sealed: true', 'sealed'],
])('takes a boot soon after the last tunnel, in a farm with `%s`, for one that is %s', async (line, trust) => {
  const directory = farmWith({ tunnels: '' });
  writeFileSync(join(directory, 'farm.yaml'), `${line}\n`);
  utimesSync(join(directory, 'state/tunnels'), sealedAtMs / 1000, sealedAtMs / 1000);
  await noteBoot(directory, sealedAtMs + 180_000, ['dhcp', 'root']);
  migrate(directory);
  expect(trustInForce(directory)).toBe(trust);
});

it.each([
  ['name: lab', 'open'],
  ['sealed: true', 'sealed'],
])('takes a farm with `%s`, which was copied without its times, for one that is %s', async (line, trust) => {
  const directory = farmWith({ tunnels: '' });
  writeFileSync(join(directory, 'farm.yaml'), `${line}\n`);
  await noteBoot(directory, sealedAtMs, ['dhcp', 'root']);
  migrate(directory);
  expect(trustInForce(directory)).toBe(trust);
});

it.each([
  [0o600, 0o600],
  [0o644, 0o644],
])('gives a packed root a mode that follows from those of its files (%#)', async (mode, packedMode) => {
  const directory = farmWith({});
  const version = await makeImage(join(directory, 'images'), { name: 'old', files: { 'etc/key': 'text' }, mode });
  const packed = join(directory, 'images/old', version, 'root.squashfs');
  writeFileSync(packed, '');
  chmodSync(packed, 0o644);
  migrate(directory);
  expect(statSync(packed).mode & 0o777).toBe(packedMode);
});

it('keeps the result of a step whose number a crash has lost', () => {
  const directory = farmWith({ observed: '', trust: 'sealed\n' });
  migrate(directory);
  expect([storedFormat(directory), trustInForce(directory)]).toEqual([currentFormat, 'sealed']);
});

it.each([
  [`${currentFormat + 1}\n`, 'a newer version of farm has stored'],
  ['', 'has no number'],
])('refuses the format %j, and changes nothing', (format, message) => {
  const directory = farmWith({ format, observed: '' });
  expect(() => migrate(directory)).toThrow(message);
  expect([readFileSync(join(directory, 'state/format'), 'utf8'), trustInForce(directory)]).toEqual([format, undefined]);
});
