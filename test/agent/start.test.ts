// Tests that a node starts the agent and the tools on the Node.js of its runtime.
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, test } from 'vitest';

const script = readFileSync(fileURLToPath(new URL('../../templates/root/usr/lib/farm/start', import.meta.url)), 'utf8');
const flags = '--max-semi-space-size=1 --single-threaded';

let place: string;
beforeEach(() => {
  place = mkdtempSync(join(tmpdir(), 'farm-start-'));
  mkdirSync(join(place, 'run'));
  writeFileSync(join(place, 'farm-tools.mjs'), '');
  for (const name of ['bin', 'node']) mkdirSync(join(place, 'runtime', name), { recursive: true });
  writeFileSync(join(place, 'runtime/node/version'), '');
  writeFileSync(join(place, 'runtime/bin/node'), '#!/bin/sh\necho "$@"\n', { mode: 0o755 });
  const moved = script.replaceAll('/usr/lib/farm', place).replaceAll('/run/farm', join(place, 'run'));
  writeFileSync(join(place, 'start'), moved.replaceAll('/proc/self/autogroup', join(place, 'autogroup')), {
    mode: 0o755,
  });
  symlinkSync('start', join(place, 'mps'));
});
afterEach(() => rmSync(place, { recursive: true }));

/** Returns the arguments that Node.js gets. */
const start = (program: string, ...args: readonly string[]): string =>
  execFileSync(join(place, program), args, { encoding: 'utf8' }).trim().replaceAll(`${place}/`, '');

test('the name selects the program', () => {
  expect(start('start', 'service')).toBe(`${flags} farm-agent.mjs`);
  expect(start('start', 'farm-agent', 'status', '--json')).toBe('farm-agent.mjs status --json');
  expect(start('mps', 'ax')).toBe('farm-tools.mjs mps ax');
});

test('a restarted agent gets priority over jobs at once, while the first yields the CPU to the boot', () => {
  writeFileSync(join(place, 'autogroup'), '0\n');
  start('start', 'service');
  expect(readFileSync(join(place, 'autogroup'), 'utf8')).toBe('0\n');
  mkdirSync(join(place, 'run-agent/jobs'), { recursive: true });
  start('start', 'service');
  expect(readFileSync(join(place, 'autogroup'), 'utf8')).toBe('-20\n');
});

test("an image without farm's Node.js is refused, also if its runtime has another", () => {
  rmSync(join(place, 'runtime/node/version'));
  expect(spawnSync(join(place, 'start'), ['service'], { encoding: 'utf8' })).toMatchObject({
    status: 2,
    stdout: '',
    stderr: expect.stringContaining('farm image update'),
  });
});
