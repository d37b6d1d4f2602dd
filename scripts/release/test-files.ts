// Finds test files by their place and their source, so that no list of them can become stale.
import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

/** Returns the files under test/ whose names end with `suffix`, as paths from `top`. */
export function testFiles(top: string, suffix = '.test.ts'): readonly string[] {
  return readdirSync(join(top, 'test'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith(suffix))
    .map((name) => join('test', name))
    .sort();
}

/** Returns the files of test/long, and the test files that import long-form.ts, directly or through others. */
export function longFiles(top: string): readonly string[] {
  const modules = testFiles(top, '.ts').map((path) => ({ path, imports: importsOf(top, path) }));
  const users = new Set(['test/support/long-form.ts']);
  for (const used of users) {
    for (const { path, imports } of modules) if (imports.includes(used)) users.add(path);
  }
  return testFiles(top).filter((path) => path.startsWith('test/long/') || users.has(path));
}

/** Returns the test files that take a seed or a number of runs from the environment. */
export function seededFiles(top: string): readonly string[] {
  const sign = /^import .*(?:'fast-check|\/fuzz\.ts|\/disk-faults\.ts)';|\bseedsToRun\(|_SEED\b.*= process\.env/m;
  return testFiles(top).filter((path) => sign.test(readFileSync(join(top, path), 'utf8')));
}

function importsOf(top: string, path: string): readonly string[] {
  const imports = readFileSync(join(top, path), 'utf8').matchAll(/^(?:import .*|\}) from '(\.[^']+)'/gm);
  return [...imports].map(([, name = '']) => join(dirname(path), name));
}
