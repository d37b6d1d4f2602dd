// Every script and benchmark answers --help and a mistyped option before it does anything. They run in a copy that is
// not built, and can start no program.
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { command, top } from '../support/farm-under-test.ts';

const copy = mkdtempSync(join(tmpdir(), 'farm-scripts-'));
const programs = ['scripts', 'bench']
  .flatMap((folder) =>
    readdirSync(join(top, folder), { recursive: true, encoding: 'utf8' }).map((name) => join(folder, name)),
  )
  .filter((path) => /\.mjs$|^scripts\/.*\.sh$/.test(path) && !path.includes('/sources/'))
  .filter((path) => !/^export /m.test(readFileSync(join(top, path), 'utf8')));

beforeAll(() => {
  for (const folder of ['scripts', 'bench', 'src']) cpSync(join(top, folder), join(copy, folder), { recursive: true });
  mkdirSync(join(copy, 'node_modules'));
  for (const name of ['tftp-server', 'typescript', 'yaml'])
    symlinkSync(join(top, 'node_modules', name), join(copy, 'node_modules', name));
});
afterAll(() => rmSync(copy, { recursive: true }));

function run(path: string, ...args: readonly string[]) {
  const { status, stdout, stderr } = spawnSync(path.endsWith('.sh') ? '/bin/sh' : process.execPath, [path, ...args], {
    cwd: copy,
    env: { PATH: copy, TMPDIR: copy },
    encoding: 'utf8',
    timeout: 15_000,
  });
  expect(readdirSync(copy).sort()).toEqual(['bench', 'node_modules', 'scripts', 'src']);
  return { status, stdout, stderr };
}

test.each(programs)('%s changes nothing after --help or a mistyped option', (path) => {
  expect(run(path, '--help')).toEqual({ status: 0, stdout: expect.stringMatching(/^(Options|Usage):/m), stderr: '' });
  expect(run(path, '--smoek')).toEqual({ status: 2, stdout: '', stderr: expect.stringMatching(/--smoek|^Usage:/) });
});

test.each([
  ['bench/storm/run.mjs --pcs 1', '--pcs is "1", but must be a whole number from 2 to 4000'],
  ['bench/storm/run.mjs smoke', 'unexpected argument "smoke"'],
  ['bench/memory/run.mjs --only ram,disk', 'must be one of ram, hand, server, peers'],
  ['scripts/test.mjs unti', 'There is no suite or part "unti".\n\nSuites: unit, '],
])('%s is refused', (line, message) => {
  const [path = '', ...args] = line.split(' ');
  expect(run(path, ...args)).toEqual({ status: 2, stdout: '', stderr: expect.stringContaining(message) });
});

test('npm run demo takes the options of farm demo', () => {
  const optionsIn = (help: string) => new Set(help.match(/--[a-z-]+/g));
  expect(optionsIn(run('scripts/demo.mjs', '-h').stdout)).toEqual(optionsIn(run(command, 'demo', '-h').stdout));
});

test('a server of another architecture is told to install the cross compiler and x86-64 libraries', async () => {
  const { installCommand } = await import(join(top, 'scripts/compile-c.mjs'));
  expect(installCommand('arm64')).toMatch(/--add-architecture amd64 .* gcc-x86-64-linux-gnu .* libsodium-dev:amd64/);
});
