// Tests what bin/farm says in a clone whose source is newer than its build.
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { command } from '../support/farm-under-test.ts';

let clone: string;

function write(path: string, text: string): void {
  mkdirSync(dirname(join(clone, path)), { recursive: true });
  writeFileSync(join(clone, path), text);
}

function run(program: string, ...words: readonly string[]) {
  const { status, stdout, stderr } = spawnSync(process.execPath, [program, ...words], { encoding: 'utf8' });
  return { status, stdout, stderr };
}

const farm = (...words: readonly string[]) => run(join(clone, 'bin/farm'), ...words);
const silent = { status: 0, stdout: 'ran\n', stderr: '' };

beforeEach(() => {
  clone = realpathSync(mkdtempSync(join(tmpdir(), 'farm-clone-')));
  cpSync(command, join(clone, 'bin/farm'));
  write('package.json', JSON.stringify({ version: '2.0.0', type: 'module' }));
  write('scripts/build.mjs', '');
  write('dist/cli/main.js', "console.log('ran');");
  write('dist/cli/version', '1.0.0');
});
afterEach(() => rmSync(clone, { recursive: true }));

it('names both versions and what to run, and still runs the old build', () => {
  const warning = `source is 2.0.0, .* build of 1.0.0\n  in ${clone}/, run: npm install`;
  expect(farm('doctor')).toEqual({ ...silent, stderr: expect.stringMatching(warning) });
});

it('says nothing after a build', () => {
  expect(run(command, '--version')).toMatchObject({ status: 0, stderr: '' });
});

it('says nothing with --json, or in a package', () => {
  expect(farm('status', '--json')).toEqual(silent);
  rmSync(join(clone, 'scripts/build.mjs'));
  expect(farm('status')).toEqual(silent);
});

it('says only that a fresh clone is not built', () => {
  rmSync(join(clone, 'dist'), { recursive: true });
  expect(farm()).toMatchObject({ status: 2, stderr: expect.stringMatching(/^farm: the program is not built/) });
});

it('refuses an old Node.js', () => {
  write('older.cjs', "Object.defineProperty(process.versions, 'node', { value: '20.19.2' });");
  const onOldNode = () => run('--require', join(clone, 'older.cjs'), join(clone, 'bin/farm'), '--json');
  expect(onOldNode()).toEqual({ status: 2, stdout: '', stderr: expect.stringMatching(/20.19.2, which is too old/) });
});

it('refuses a Node.js without Temporal', () => {
  write('lacking.cjs', 'delete globalThis.Temporal;');
  expect(run('--require', join(clone, 'lacking.cjs'), join(clone, 'bin/farm'))).toEqual({
    status: 2,
    stdout: '',
    stderr: expect.stringContaining('was built without Temporal'),
  });
});
