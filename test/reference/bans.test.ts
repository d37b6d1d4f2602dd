// Tests the rules of scripts/bans.mjs, packed-lines.mjs and deletions.mjs, as the real biome.json applies them.
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { top } from './logged.ts';

const proof = '// biome-ignore lint/plugin/recursiveDeletion: the same call has created it\n';
const deletion = 'Delete only what farm has made';
const mounts = 'enters mount points';

/** A file's directory, its code, and a part of each error that it must get. */
const samples: readonly (readonly [string, string, readonly string[]])[] = [
  ['src/base', 'use(JSON.parse(text));', ['Use readJson']],
  ['src/base', 'use(lines.map(JSON.parse));', ['Use readJson']],
  ['src/base', '// biome-ignore lint/plugin/jsonParse: a schema validates it\nuse(JSON.parse(text));', []],
  ['scripts', 'use(JSON.parse(text));', []],
  ['src/base', 'removeTree(path);', [deletion]],
  ['src/base', `${proof}removeTree(path);`, []],
  ['src/base', `${proof}removeTree(path);\nremoveBuild(path);`, [deletion]],
  ['src/base', `${proof}use(path);`, ['has no effect']],
  ['src/base', `${proof}fs.rmSync(path, { recursive: true });`, [mounts]],
  ['src/base', 'rmSync(path, { force: true });', []],
  ['scripts', 'rmSync(join(a, b), {\n  force: true,\n  recursive: true });', [deletion]],
  ['scripts', 'await rm(path, options);', [deletion]],
  ['src/base', "run('rm', ['-f', '-r', path]);", [deletion]],
  ['src/base', "run('rm', ['-f', path]);", []],
  ['src/base', "run('rsync', ['--delete', from, to]);", [deletion]],
  ['src/base', 'sh(`cd /tmp\nrm -rf work`);', [deletion]],
  ['test', 'rmSync(path, { recursive: true });', []],
  ['src/base', 'use([...this.jobs.values()].some(isBusy));', ['Leave out the array']],
  ['src/base', 'use([...this.jobs.values()].sort(byId));', []],
  ['src/base', 'lists.set(key, [...(lists.get(key) ?? []), value]);', ['getOrInsert']],
  ['src/web/browser', 'lists.set(key, [...(lists.get(key) ?? []), value]);', []],
  ['test', 'const [a, b] = [1, 2];\nuse(a, b);', ['a line of its own']],
  ['test', 'const [a, b] = [...pair];\nuse(a, b);', []],
  ['test', 'use({ ...{ jobs, home } });', ['Write these properties directly']],
  ['test', 'use({ ...(isAway && { home }) });', []],
];

describe('Biome', () => {
  const checkout = mkdtempSync(join(tmpdir(), 'farm-bans-'));
  const fileOf = (directory: string, index: number) => `${directory}/sample-${index}.ts`;
  let errors: readonly string[] = [];

  beforeAll(() => {
    for (const name of ['biome.json', 'scripts']) cpSync(join(top, name), join(checkout, name), { recursive: true });
    const files = samples.map(([directory, code], index) => {
      const file = join(checkout, fileOf(directory, index));
      mkdirSync(dirname(file), { recursive: true });
      writeFileSync(file, `${code}\n`);
      return file;
    });
    const args = ['lint', '--reporter=github', '--max-diagnostics=none', ...files];
    const { stdout, error } = spawnSync(join(top, 'node_modules/.bin/biome'), args, {
      cwd: checkout,
      encoding: 'utf8',
    });
    if (error) throw error;
    errors = stdout.split('\n');
  }, 60_000);
  afterAll(() => rmSync(checkout, { recursive: true }));

  it.each(samples.map((sample, index) => [...sample, index] as const))(
    'in %s answers %j with %j',
    (directory, _code, expected, index) => {
      const own = errors.filter((line) => line.includes(fileOf(directory, index)));
      expect(own).toEqual(expected.map((part) => expect.stringContaining(part)));
    },
  );
});

describe('a deletion in another language', async () => {
  const { deletionErrors } = await import(join(top, 'scripts/deletions.mjs'));

  it.each(['rm --one-file-system -fR "$a"', 'find . -delete', 'shutil.rmtree(path)', 'remove_tree($old);'])(
    'needs a proof on the line above: %s',
    (line) => {
      expect(deletionErrors('a', `# Cleans up.\n${line}`)).toEqual([expect.stringMatching(/^a:2: delete only what/)]);
      expect(deletionErrors('a', `  # Safe to delete: mktemp has made it.\n${line}`)).toEqual([]);
    },
  );

  it('leaves no proof behind when it goes', () => {
    const script = '# Safe to delete: mktemp has made it.\nrm -f "$a"';
    expect(deletionErrors('a', script)).toEqual(['a:1: the next line deletes no tree']);
  });
});
