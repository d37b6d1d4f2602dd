// Tests that features are optional. A feature's fields of `Farm` are visible without an import, so the layer check
// cannot see their use; the compiler can.
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import * as featureList from '../../../src/features/index.ts';
import { checkout as top } from '../../support/checkout.ts';
import { itInLongForm } from '../../support/long-form.ts';

const names = Object.keys(featureList);
const dependents: Readonly<Record<string, readonly string[]>> = {
  backup: ['standby', 'ha'],
  sssd: ['sealed', 'slurm'],
  standby: ['ha'],
};

it("src compiles with no feature but the guide's example", { timeout: 300_000 }, () => {
  expect(compileWithout(names)).toBe('');
});

itInLongForm.each(names)('src compiles without %s', { timeout: 300_000 }, (name) => {
  expect(compileWithout([name, ...(dependents[name] ?? [])])).toBe('');
});

/** Returns the compiler's errors for a copy of src/ that lacks these directories and their lines in the list. */
function compileWithout(removed: readonly string[]): string {
  const copy = mkdtempSync(join(tmpdir(), 'farm-features-'));
  onTestFinished(() => rmSync(copy, { recursive: true }));
  for (const name of ['src', 'package.json', 'tsconfig.json'])
    cpSync(join(top, name), join(copy, name), { recursive: true });
  symlinkSync(join(top, 'node_modules'), join(copy, 'node_modules'));
  for (const name of removed) rmSync(join(copy, 'src/features', name), { recursive: true });
  const list = join(copy, 'src/features/index.ts');
  const kept = readFileSync(list, 'utf8')
    .split('\n')
    .filter((line) => !removed.some((name) => line.includes(`/${name}/`)));
  writeFileSync(list, [...kept, addExample(join(copy, 'src/features/greeting'))].join('\n'));
  const { stdout, stderr, error } = spawnSync(join(top, 'node_modules/.bin/tsc'), ['--noEmit'], {
    cwd: copy,
    encoding: 'utf8',
  });
  if (error) throw error;
  return stdout + stderr;
}

/** Writes the files of the feature in docs/writing-a-feature.md, and returns its line for the list. */
function addExample(directory: string): string {
  const guide = readFileSync(join(top, 'docs/writing-a-feature.md'), 'utf8');
  for (const [, name = '', code = ''] of guide.matchAll(/^```ts file=(\S+)\n(.*?)^```$/gms)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), code);
  }
  return /^export \{ greeting .*$/m.exec(guide)![0];
}
