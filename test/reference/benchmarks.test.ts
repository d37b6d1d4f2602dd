// Every benchmark with a smoke run must be part of `npm test -- bench`, or of the long tests.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { top } from './logged.ts';

/** Smoke run helpers, and the benchmarks in QEMU, which the long test names itself. */
const others = ['support/smoke.mjs', 'smokes.mjs', 'boot/run.mjs', 'node/run.mjs'];

it('every benchmark with --smoke is in bench/smokes.mjs, and nothing else', async () => {
  const { smokes, longSmokes }: Record<'smokes' | 'longSmokes', readonly { readonly name: string }[]> = await import(
    join(top, 'bench/smokes.mjs')
  );
  const listed = [...smokes, ...longSmokes].map(({ name }) => name.replace(/^bench\/(\S+).*$/, '$1'));
  const found = readdirSync(join(top, 'bench'), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.mjs') && !others.includes(path))
    .filter((path) => /--smoke|smoke: flag/.test(readFileSync(join(top, 'bench', path), 'utf8')));
  expect([...new Set(listed)].sort()).toEqual(found.sort());
});
