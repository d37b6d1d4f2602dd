// Live code knows one version of farm. Only src/migrations/ may tell released versions apart.
import { globSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import manifest from '../../package.json' with { type: 'json' };

const top = join(import.meta.dirname, '../..');
const textOf = (path: string): string => readFileSync(join(top, path), 'utf8');

/** The README of the compatibility tests names each release. */
const named: readonly string[] = textOf('test/released/README.md').match(/\d+\.\d+\.\d+/g) ?? [];
const released = named.filter((version) => version !== manifest.version);

/** Its commit names a release too. */
const commits = globSync('test/released/**/farm-*.tar.xz', { cwd: top }).flatMap(
  (path) => /([0-9a-f]{7})[0-9a-f]*\.tar\.xz$/.exec(path)?.[1] ?? [],
);

/** A value that is stored says so at the end of its line. */
const namesRelease = (line: string): boolean =>
  !line.endsWith('// a stored value') &&
  ((line.match(/\d+(\.\d+)+/g) ?? []).some((word) => released.includes(word)) ||
    commits.some((commit) => line.includes(commit)));

it('tells a released version from addresses, stored values and the present version', () => {
  const lines = ['// Up to 0.3.0.', 'via 10.3.0.1', "const kind = '0.1.0'; // a stored value", manifest.version];
  expect(lines.filter(namesRelease)).toEqual(['// Up to 0.3.0.']);
  expect(namesRelease('// As 306e3e85 did.')).toBe(true);
});

it('no file of the program outside src/migrations names a released version', () => {
  const files = globSync('{bin,images,src,templates}/**', { cwd: top, exclude: ['src/migrations/**'] });
  const found = files
    .filter((path) => statSync(join(top, path), { throwIfNoEntry: false })?.isFile())
    .flatMap((path) =>
      textOf(path)
        .split('\n')
        .flatMap((line, index) => (namesRelease(line) ? `${path}:${index + 1}` : [])),
    );
  expect(files.length).toBeGreaterThan(1000);
  expect(found).toEqual([]);
});
