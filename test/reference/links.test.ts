// Checks that links and file names in README, CHANGELOG, CONTRIBUTING, the list of long tests, docs/ and the READMEs in
// src/ resolve, as do references to those pages in source files. Also checks that each part has its README.
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import manifest from '../../package.json' with { type: 'json' };
import { sections } from '../../src/cli/help/manual.ts';
import { top } from './logged.ts';

const filesBelow = (folder: string): readonly string[] =>
  readdirSync(join(top, folder), { recursive: true, encoding: 'utf8' })
    .map((name) => join(folder, name))
    .filter((path) => statSync(join(top, path)).isFile());

const sources = ['src', 'test', 'bench', 'scripts', 'images', 'templates'].flatMap(filesBelow);
const readmes = filesBelow('src').filter((path) => path.endsWith('/README.md'));
const pages = [
  'README.md',
  'CHANGELOG.md',
  'CONTRIBUTING.md',
  'SECURITY.md',
  'test/long/README.md',
  ...filesBelow('docs').filter((path) => path.endsWith('.md')),
  ...readmes,
];
const files = [...pages, ...sources, ...filesBelow('docs')];
const textOf = (path: string): string => readFileSync(join(top, path), 'utf8');

/** The anchors that GitHub gives to the headings of a page. */
const anchors = (page: string): ReadonlySet<string> => new Set(sections(textOf(page)).map(({ anchor }) => anchor));

/** Returns true if the link `target`, as written in `page`, leads to a file and, with a `#`, to a heading. */
function linkResolves(page: string, target: string): boolean {
  const [file = '', anchor] = target.split('#');
  const path = file === '' ? page : join(dirname(page), file);
  if (!existsSync(join(top, path))) return false;
  return anchor === undefined || anchors(path).has(anchor);
}

describe.each(pages)('%s', (page) => {
  const text = textOf(page);

  it('has no broken links', () => {
    const targets = [...text.matchAll(/\]\(([^)\s]+)\)/g)]
      .map(([, target = '']) => target)
      .filter((target) => !/^[a-z]+:/.test(target));
    expect(targets.filter((target) => !linkResolves(page, target))).toEqual([]);
  });

  it('mentions only project files that exist', () => {
    // Examples in TypeScript are compiled instead, by optional.test.ts.
    const prose = text.replace(/^```ts\b.*?^```$/gms, '');
    const named = [...prose.matchAll(/(?<![\w./:$*-]|\]\()(?:[\w.-]+\/)+[\w.-]+\.(?:ts|mjs|md|svg)\b/g)].map(
      ([path]) => path,
    );
    // Leading directories may be omitted: `nfs/handles.ts` is `src/protocols/nfs/handles.ts`. dist/ does not exist before a
    // build, and overlays/root/ is the reader's.
    const pathExists = (path: string): boolean =>
      /^(dist|overlays\/root)\//.test(path) || files.some((file) => `/${file}`.endsWith(`/${path}`));
    expect(named.filter((path) => !pathExists(path))).toEqual([]);
  });
});

it('CHANGELOG.md starts with the version in package.json', () => {
  expect(/^## (.+)$/m.exec(textOf('CHANGELOG.md'))?.[1]).toBe(manifest.version);
});

// Otherwise the site cannot be built, and so neither can the packages.
it("the table in docs/index.md lists every page but the commands'", () => {
  const table = textOf('docs/index.md').match(/^\|.*/gm)?.join('\n') ?? '';
  const listed = [...table.matchAll(/\]\(([^)#]+)/g)].map(([, target = '']) => join('docs', target));
  const wanted = pages.filter((page) => /^docs\/(?!index\.md$|reference\/commands\/)/.test(page));
  expect(wanted.filter((page) => !listed.includes(page))).toEqual([]);
});

const directoriesIn = (folder: string): readonly string[] =>
  readdirSync(join(top, folder), { withFileTypes: true }).flatMap((entry) =>
    entry.isDirectory() ? join(folder, entry.name) : [],
  );

describe.each([...directoriesIn('src'), ...directoriesIn('src/features')])('%s', (directory) => {
  it('has a README that says how to test it', () => {
    expect(readmes).toContain(`${directory}/README.md`);
    expect(textOf(`${directory}/README.md`)).toMatch(/\bnpm (?:test|run test:\w+) -- \w/);
  });

  it('is linked from docs/architecture.md', () => {
    expect(textOf('docs/architecture.md')).toMatch(new RegExp(`\\]\\(\\.\\./${directory}/(?:README\\.md)?\\)`));
  });
});

it('docs/architecture.md lists the parts in the order of the layer rule', () => {
  const order = /^const order = \[(.*?)\]/ms.exec(textOf('scripts/layers.mjs'))?.[1]?.match(/[\w-]+/g);
  expect(textOf('docs/architecture.md').match(/(?<=^\| \[)[\w-]+(?=\/\]\()/gm)).toEqual(order);
});

it('every README below a part is linked from another README, so that a reader can find it', () => {
  const linked = new Set(
    readmes.flatMap((readme) =>
      [...textOf(readme).matchAll(/\]\(([^)#\s]+)/g)].map(([, target = '']) =>
        join(dirname(readme), target.replace(/\/$/, '/README.md')),
      ),
    ),
  );
  const nested = readmes.filter((readme) => !/^src\/(?:features\/)?[^/]+\/README\.md$/.test(readme));
  expect(nested.filter((readme) => !linked.has(readme))).toEqual([]);
});

it('source files refer only to existing docs pages and section numbers', () => {
  const readable = sources.filter((path) => /\.(?:ts|mjs|yaml|hbs)$/.test(path));
  // `src/agent/openmosix.md 4.1` is the section with the heading `### 4.1 admin`.
  const named = readable.flatMap((source) =>
    [...textOf(source).matchAll(/\b((?:docs|src)\/[\w/.-]+\.md)(?: (\d+(?:\.\d+)?)\b)?/g)].map(
      ([, path = '', section]) => ({
        source,
        path,
        section,
      }),
    ),
  );
  const pathExists = (path: string, section: string | undefined): boolean =>
    existsSync(join(top, path)) &&
    (section === undefined || new RegExp(`^#+ ${section.replace('.', '\\.')}\\.? `, 'm').test(textOf(path)));
  expect(named.length).toBeGreaterThan(10);
  expect(named.filter(({ path, section }) => !pathExists(path, section))).toEqual([]);
});

it('source files refer only to existing READMEs and their sections', () => {
  const cited = sources
    .filter((path) => /\.(?:tsx?|mjs|[ch]|sh|pl)$/.test(path))
    .flatMap((source) =>
      [...textOf(source).matchAll(/\bsrc\/[a-z][\w/-]*\/README\.md(?:#[\w-]+)?/g)].map(([target]) => ({
        source,
        target,
      })),
    );
  expect(cited.filter(({ target }) => !linkResolves('README.md', target))).toEqual([]);
});
