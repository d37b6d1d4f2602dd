// The benchmarks agree with their pages: each command there is accepted, and starts by preparing a fresh clone. Every
// benchmark with a smoke run is part of `npm test -- bench`, or of the long tests.
import { spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { longFiles } from '../../../scripts/release/test-files.ts';
import { top } from '../../reference/logged.ts';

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

describe('the commands of the pages', () => {
  const { scripts }: { scripts: Record<string, string> } = JSON.parse(readFileSync(join(top, 'package.json'), 'utf8'));
  const text = ['benchmarks.md', 'reference/measurements.md']
    .map((page) => readFileSync(join(top, 'docs', page), 'utf8'))
    .join('\n');
  /** A command ends with its code span or its line. */
  const commands = (pattern: RegExp): string[] => [...new Set(text.match(pattern))];
  const benchmarks = commands(/(?:npm run bench:|node bench\/)[^`\n]+/g).filter((line) => !line.endsWith('--help'));
  const longTests = commands(/npm run test:long -- [^`\n]+/g);

  /** Like a fresh clone, it has no node_modules, dist or .farm. */
  const clone = mkdtempSync(join(tmpdir(), 'farm-benchmarks-'));
  const files = ['bench', 'package.json', 'scripts'];
  beforeAll(() => {
    for (const name of files) cpSync(join(top, name), join(clone, name), { recursive: true });
  });
  afterAll(() => rmSync(clone, { recursive: true }));

  /** Without programs in PATH, the preparation ends at its first step: the check for root, or for Debian's packages. */
  function expectToPrepare(line: string): void {
    const { status, stderr } = spawnSync('/bin/sh', ['-c', line.replace(/^node /, '"$0" '), process.execPath], {
      cwd: clone,
      env: { PATH: clone, TMPDIR: clone },
      encoding: 'utf8',
    });
    expect({ status, stderr }).toEqual({ status: 2, stderr: expect.stringMatching(/needs? root|dpkg is missing/) });
    expect(readdirSync(clone).sort()).toEqual(files);
  }

  it('include every benchmark of package.json', () => {
    const named = benchmarks.flatMap((line) => /^npm run (\S+)/.exec(line)?.[1] ?? []);
    expect(new Set(named)).toEqual(new Set(Object.keys(scripts).filter((name) => name.startsWith('bench:'))));
  });

  it.each(benchmarks)('%s has valid options, and prepares a fresh clone first', (line) => {
    expectToPrepare(line.replace(/^npm run (\S+)(?: --(?= )|$)/, (_, name: string) => `${scripts[name]}`));
  });

  it('npm run test:long prepares a fresh clone first', () => {
    expectToPrepare(`${scripts['pretest:long']}`);
  });

  it('name one long test each', () => {
    const files = longFiles(top);
    expect(longTests).not.toEqual([]);
    for (const line of longTests) {
      const filter = line.replace('npm run test:long -- ', '');
      expect({ line, files: files.filter((file) => file.includes(filter)) }).toEqual({
        line,
        files: [expect.any(String)],
      });
    }
  });
});
