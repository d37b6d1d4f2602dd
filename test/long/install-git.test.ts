// `npm install -g git+file://...` of the last commit: npm clones it, fetches the build tools and compiles it, which takes up to a minute and a registry.
import { execFileSync } from 'node:child_process';
import { existsSync, lstatSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';

const source = new URL('../..', import.meta.url).href.replace(/\/$/, '');
const top = mkdtempSync(join(tmpdir(), 'farm-git-'));
const installed = join(top, 'lib/node_modules/farm');
afterAll(() => rmSync(top, { recursive: true }));

const farm = (...words: readonly string[]): string => execFileSync(join(top, 'bin/farm'), words, { cwd: top, encoding: 'utf8' });

it('farm is installed from a git URL, and works without the clone', () => {
  const commit = execFileSync('git', ['rev-parse', 'HEAD'], { cwd: new URL(source), encoding: 'utf8' }).trim();
  const options = ['--global', '--prefix', top, '--prefer-offline', '--no-audit', '--no-fund'];
  execFileSync('npm', ['install', ...options, `git+${source}#${commit}`], { cwd: top, stdio: 'pipe' });
  expect(lstatSync(installed).isDirectory()).toBe(true);
  expect(existsSync(join(installed, 'node_modules/typescript'))).toBe(false);
  farm('init', 'lab', '--name', 'lab', '--interface', 'eth1', '--address', '10.11.0.1/24');
  farm('-C', 'lab', 'add-node', '52:54:00:12:34:56');
  farm('-C', 'lab', 'render', '--out', join(top, 'lab', 'rendered'));
  expect(existsSync(join(top, 'lab', 'rendered/usr/lib/farm/farm-agent.mjs$$CLIENT$$'))).toBe(true);
});
