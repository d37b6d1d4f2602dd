// Pins the list of runtime dependencies, so that adding one is deliberate. docs/packages.md justifies each.
import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

const read = (path: string): string => readFileSync(new URL(`../${path}`, import.meta.url), 'utf8');
const sources = readdirSync(new URL('../src', import.meta.url), { recursive: true, encoding: 'utf8' })
  .filter((path) => /\.tsx?$/.test(path))
  .map((path) => `src/${path}`);
const { dependencies, devDependencies } = JSON.parse(read('package.json'));

test('the runtime dependencies are exactly these, with pinned versions', () => {
  const packageImport =
    /(?:^(?:import|export|\})[^'\n]* from |^import |\b(?:import|require)\()'(?!node:)((?:@[\w-]+\/)?\w[\w.-]*)/gm;
  const imported = new Set(
    sources.flatMap((path) => [...read(path).matchAll(packageImport)].map(([, name = '']) => name)),
  );
  expect([...imported].sort()).toEqual([
    '@rgrove/parse-xml',
    'commander',
    'csv-parse',
    'csv-stringify',
    'diff',
    'handlebars',
    'ical.js',
    'koffi',
    'lru-cache',
    'marked',
    'pino',
    'preact',
    'string-width',
    'yaml',
    'zod',
  ]);
  for (const name of imported) expect(devDependencies[name], name).toMatch(/^\d+\.\d+\.\d+$/);
});

test('npm installs no package with farm, because the build bundles them', () => {
  expect(dependencies).toBeUndefined();
});

test('the manual lists every file that uses a private part of Node.js', () => {
  const privatePart =
    /[.']_(handle|\w+State|getActive\w+)\b|process\.binding|getOwnPropertySymbols|setFlagsFromString|'--single-threaded'/;
  const files = sources.filter((path) => privatePart.test(read(path)));
  const section = read('docs/packages.md').split('## Private parts')[1];
  expect(new Set(files)).toEqual(new Set(section?.match(/src\/[\w/-]+\.ts/g)));
});
