// Tests what the archive of a build's hooks carries into the root.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { hostFiles, prepareHooks } from '../../../src/image/build/hooks.ts';
import { planPackages } from '../../../src/image/build/package-plan.ts';
import { parseRecipe } from '../../../src/image/recipe.ts';

const plan = await planPackages([], new AbortController().signal);

let top: string;
beforeEach(() => {
  top = mkdtempSync(join(tmpdir(), 'farm-hooks-'));
});
afterEach(() => rmSync(top, { recursive: true }));

function hookArguments(recipe: string, proxyConfig = ''): string {
  const settings = { mirror: 'http://mirror.test/debian', proxyConfig, passwords: '', plan };
  return prepareHooks(parseRecipe(recipe, join(top, 'own.yaml')), settings, [], top).join(' ');
}

test("a proxy's password is in one private file, which the image leaves out", () => {
  expect(hookArguments('from: debian-13', 'Acquire::http::Proxy "http://a:hunter2@b";\n')).not.toContain('hunter2');
  execFileSync('tar', ['-xf', 'inputs.tar'], { cwd: top });
  const found = execFileSync('grep', ['-rl', 'hunter2', '--exclude=inputs.tar'], { cwd: top, encoding: 'utf8' }).trim();
  expect(hostFiles).toContain(found);
  for (const path of [found, 'inputs.tar']) expect(statSync(join(top, path)).mode & 0o077).toBe(0);
});

test.each([
  ['from: debian-13', true],
  ['from: classroom', true],
  ['from: classroom\nnic_firmware: false', false],
  ['from: debian-13\ndistribution: ubuntu', false],
  ['from: minimal', false],
])('the recipe %j downloads firmware: %s', (recipe, downloads) => {
  expect(hookArguments(recipe).includes('unpack-firmware')).toBe(downloads);
});
