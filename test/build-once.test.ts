// Tests test/support/build-once.ts, by which test files that run side by side share an image.
import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { buildSync } from 'esbuild';
import { afterEach, beforeEach, expect, test } from 'vitest';

let top: string;

// The module keeps its notes in the .farm of its checkout, so it is copied into an empty one.
beforeEach(() => {
  top = mkdtempSync(join(tmpdir(), 'farm-once-'));
  mkdirSync(join(top, '.farm'));
  const entryPoints = [join(import.meta.dirname, 'support/build-once.ts')];
  buildSync({ entryPoints, format: 'esm', outfile: join(top, 'test/support/build-once.mjs') });
});
afterEach(() => rmSync(top, { recursive: true }));

/** Asks for the image in a process of its own, whose build runs `script` first. */
function provide(name: string, source?: string, script = 'true'): Promise<unknown> {
  const build = `printf '${name} ' >> built && ${script} && mkdir -p .farm/image/current`;
  const main = `import { execSync } from 'node:child_process';
    import { buildImageOnce } from './test/support/build-once.mjs';
    buildImageOnce(process.cwd() + '/.farm/image', () => execSync(${JSON.stringify(build)}));`;
  const env = { PATH: process.env['PATH'], FARM_RELEASE_SOURCE: source };
  return promisify(execFile)(process.execPath, ['--input-type=module', '--eval', main], { cwd: top, env });
}

const built = (): string => readFileSync(join(top, 'built'), 'utf8');

test('a second process waits for the build of the first', async () => {
  // The waiting flock(1) has the lock file as descriptor 3. In a container, /proc/locks would not show it.
  const isAwaited = 'readlink /proc/[0-9]*/fd/3 | grep -qxF "$(pwd -P)/.farm/builds/image.lock"';
  const first = provide('first', 'a', `timeout 15 sh -c 'until ${isAwaited}; do sleep 0.05; done'`);
  await expect.poll(() => existsSync(join(top, 'built'))).toBe(true);
  await Promise.all([first, provide('second', 'a')]);
  expect(built()).toBe('first ');
});

test('a release run builds again for other source, and other runs take any image', async () => {
  await provide('by-hand');
  await provide('release', 'a');
  await provide('same-source', 'a');
  await provide('by-hand-again');
  await provide('other-source', 'b');
  expect(built()).toBe('by-hand release other-source ');
});

test('a failed build is reported, and tried again', async () => {
  await expect(provide('failing', 'a', 'false')).rejects.toThrow('Command failed');
  await provide('next', 'a');
  expect(built()).toBe('failing next ');
});
