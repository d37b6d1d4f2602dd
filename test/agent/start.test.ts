// Tests that a node uses the startup snapshot where it works, and the plain programs otherwise.
import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';

const script = readFileSync(fileURLToPath(new URL('../../templates/root/usr/lib/farm/start', import.meta.url)), 'utf8');
const flags = '--max-semi-space-size=1 --single-threaded';

let place: string;
beforeEach(() => {
  place = mkdtempSync(join(tmpdir(), 'farm-start-'));
  mkdirSync(join(place, 'run'));
  writeFileSync(join(place, 'farm-tools.mjs'), '');
  writeFileSync(join(place, 'node'), '#!/bin/sh\necho "$@"\n', { mode: 0o755 });
  const moved = script
    .replaceAll('/usr/lib/farm', place)
    .replaceAll('/run/farm', join(place, 'run'))
    .replaceAll('/usr/bin/node', join(place, 'node'));
  writeFileSync(join(place, 'start'), moved.replaceAll('/proc/self/autogroup', join(place, 'autogroup')), {
    mode: 0o755,
  });
  symlinkSync('start', join(place, 'mps'));
});
afterEach(() => rmSync(place, { recursive: true }));

/** Returns the arguments that Node.js gets. */
const start = (program: string, ...args: readonly string[]): string =>
  execFileSync(join(place, program), args, { encoding: 'utf8' }).trim().replaceAll(`${place}/`, '');
const addSnapshot = (): void => writeFileSync(join(place, 'agent.snapshot'), '');
/** Simulates a successful agent start from the snapshot. */
const begin = (): void => renameSync(join(place, 'run/snapshot-tried'), join(place, 'run/snapshot-works'));

test('a node without a snapshot starts the plain programs', () => {
  expect(start('start', 'service')).toBe(`${flags} farm-agent.mjs`);
  expect(start('start', 'farm-agent', 'status', '--json')).toBe('farm-agent.mjs status --json');
  expect(start('mps', 'ax')).toBe('farm-tools.mjs mps ax');
  expect(existsSync(join(place, 'run/snapshot-tried'))).toBe(false);
});

test('a restarted agent gets priority over jobs at once, while the first yields the CPU to the boot', () => {
  writeFileSync(join(place, 'autogroup'), '0\n');
  start('start', 'service');
  expect(readFileSync(join(place, 'autogroup'), 'utf8')).toBe('0\n');
  mkdirSync(join(place, 'run-agent/jobs'), { recursive: true });
  start('start', 'service');
  expect(readFileSync(join(place, 'autogroup'), 'utf8')).toBe('-20\n');
});

describe('a node with a snapshot', () => {
  beforeEach(addSnapshot);

  test('uses it for everything once the agent has started from it', () => {
    expect(start('mps')).toBe('farm-tools.mjs mps');
    expect(start('start', 'service')).toBe(`${flags} --snapshot-blob agent.snapshot farm-agent.mjs`);
    expect(start('mps')).toBe('farm-tools.mjs mps');
    begin();
    expect(start('mps', 'ax')).toBe('--snapshot-blob agent.snapshot farm-tools.mjs mps ax');
    expect(start('start', 'farm-agent', 'status')).toBe('--snapshot-blob agent.snapshot farm-agent.mjs status');
    expect(start('start', 'service')).toBe(`${flags} --snapshot-blob agent.snapshot farm-agent.mjs`);
  });

  test('falls back to the plain programs if the agent failed to start from it', () => {
    start('start', 'service');
    expect(start('start', 'service')).toBe(`${flags} farm-agent.mjs`);
    expect(start('mps')).toBe('farm-tools.mjs mps');
  });

  test('starts the plain agent if it cannot record the attempt', () => {
    rmSync(join(place, 'run'), { recursive: true });
    expect(start('start', 'service')).toBe(`${flags} farm-agent.mjs`);
  });
});
