// Every benchmark with a smoke run must be part of `npm test -- bench`.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { top } from './logged.ts';

/** Smoke run helpers, and benchmarks that need a built image with CRIU. */
const others = ['support/smoke.mjs', 'smokes.mjs', 'migration/run.mjs', 'work/run.mjs', 'boot/run.mjs', 'node/run.mjs'];

it('every benchmark with --smoke is in bench/smokes.mjs, and nothing else', async () => {
  const { smokes }: { smokes: readonly { readonly name: string }[] } = await import(join(top, 'bench/smokes.mjs'));
  const listed = smokes.map(({ name }) => name.replace(/^bench\/(\S+).*$/, '$1'));
  const found = readdirSync(join(top, 'bench'), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.mjs') && !others.includes(path))
    .filter((path) => readFileSync(join(top, 'bench', path), 'utf8').includes('--smoke'));
  expect([...new Set(listed)].sort()).toEqual(found.sort());
});
