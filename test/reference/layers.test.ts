// Tests the layering of src/: Biome rejects upward imports.
import { spawnSync } from 'node:child_process';
import { appendFileSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { top } from './logged.ts';

/** A file, a module that it imports, and a part of the error. */
const rejected = [
  ['src/base/clock.ts', '../server/server.ts', 'src/server is not a layer below src/base'],
  ['src/protocols/dhcp/answer.ts', '../../config/farm.ts', 'src/config is not a layer below src/protocols'],
  ['src/agent/jobs/adoption/guests.ts', '../self-contained/job/hosted.ts', 'Only src/agent/jobs/kinds.ts imports'],
  ['src/agent/jobs/start.ts', './self-contained/kind.ts', 'Only src/agent/jobs/kinds.ts imports'],
  ['src/agent/jobs/self-contained/kind.ts', '../adoption/guests.ts', 'import nothing of adoption'],
  ['src/server/server.ts', '../features/swap/exports.ts', 'The core imports no feature'],
  ['src/cli/main.ts', '../features/swap/index.ts', 'The core imports no feature'],
  ['src/cli/server/serve.ts', '../../features/index.ts', 'Only the entry points read the list of features'],
  ['src/features/swap/files.ts', '../ha/files.ts', 'The feature swap does not need ha'],
  ['src/cli/main.ts', '../agent/log.ts', 'Only src/agent may import src/agent'],
] as const;
const allowed = [
  ['src/config/places.ts', '../base/clock.ts'],
  ['src/config/places.ts', './farm.ts'],
] as const;
const imports = [...rejected, ...allowed];

const checkout = mkdtempSync(join(tmpdir(), 'farm-layers-'));
let errors: readonly string[] = [];

beforeAll(() => {
  writeFileSync(join(checkout, 'biome.json'), JSON.stringify({ plugins: [join(top, 'scripts/layers.mjs')] }));
  for (const [file, specifier] of imports) {
    mkdirSync(dirname(join(checkout, file)), { recursive: true });
    appendFileSync(join(checkout, file), `import '${specifier}';\n`);
  }
  const args = ['lint', '--reporter=github', 'src'];
  const { stdout, error } = spawnSync(join(top, 'node_modules/.bin/biome'), args, { cwd: checkout, encoding: 'utf8' });
  if (error) throw error;
  errors = stdout.split('\n');
});
afterAll(() => rmSync(checkout, { recursive: true }));

function errorsOf(file: string, specifier: string): readonly string[] {
  const line = imports.filter(([each]) => each === file).findIndex(([, each]) => each === specifier) + 1;
  return errors.filter((error) => error.includes(`${file},line=${line},`));
}

it.each(rejected)('an import of %s from %s is rejected, naming both layers', (file, specifier, errorText) => {
  expect(errorsOf(file, specifier)).toEqual([expect.stringContaining(errorText)]);
});

it.each(allowed)('an import of %s from %s, in the same or a lower layer, is allowed', (file, specifier) => {
  expect(errorsOf(file, specifier)).toEqual([]);
});
