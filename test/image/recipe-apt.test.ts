// What a recipe may say to apt, and how that adds to its base.
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { earlyFilesOf } from '../../src/image/apt/recipe-settings.ts';
import { loadRecipe, parseRecipe, recipeNames, recipeWarnings } from '../../src/image/recipe.ts';
import { withPackages } from '../../src/image/recipe-packages.ts';
import { writeOwnRecipe } from '../../src/image-store/own-recipes.ts';

let top: string;
beforeEach(() => {
  top = mkdtempSync(join(tmpdir(), 'farm-recipe-'));
});

const recipeOf = (keys: string, base = 'debian-13') => parseRecipe(`from: ${base}\n${keys}`, join(top, 'own.yaml'));

it.each([
  ['[a1, b1]', '[a1-]', ['b1', 'a1-']],
  ['[a1-]', '[a1]', ['a1']],
  ['[a1=1.4]', '[a1=2.*]', ['a1=2.*']],
  ['[a1=1.4]', '[a1]', ['a1=1.4']],
  ['[g++, a1]', '[g++-, a1:i386]', ['a1', 'g++-', 'a1:i386']],
])('the packages %s of a base and %s give %j', (below, own, expected) => {
  writeFileSync(join(top, 'base.yaml'), `from: minimal\npackages: ${below}`);
  expect(recipeOf(`packages: ${own}`, 'base').packages).toEqual(expected);
});

it('a feature does not bring back a package that is left out', () => {
  expect(withPackages({ packages: ['slurmctld-'] }, ['slurmd', 'slurmctld']).packages).toEqual([
    'slurmctld-',
    'slurmd',
  ]);
});

it.each([
  ['packages: [-nbdkit]', 'write the minus after its name: nbdkit-'],
  ['packages: ["libc6:arm64"]', 'NAME:i386'],
  ['packages: ["https://example.org/acme.deb"]', 'save the .deb beside the recipe'],
  ['packages: [./absent.deb]', 'absent.deb, which packages: names'],
  ['debconf: acme acme/licence true', 'expected PACKAGE QUESTION TYPE ANSWER in the line that begins with acme'],
  ['debconf: acme acme/licence boolean yes', 'expected true or false as the answer to acme/licence'],
  ['debconf: [acme acme/licence boolean true]', 'expected |, and below it lines'],
])('%s is refused', (keys, message) => {
  expect(() => recipeOf(keys)).toThrow(message);
});

const pinned = (text: string) =>
  recipeOf(`files: { /etc/apt/preferences.d/site: { content: ${JSON.stringify(text)} } }`);
const pin = 'Package: a1\nPin: version 1.*\nPin-Priority: 1001\n';

it.each([
  [pin.replace('version', 'verison'), 'line 2, expected version, release or origin'],
  [pin.replace('version ', ''), 'line 2, expected version, release or origin'],
  [pin.replace('version ', 'version\u00a0'), 'line 2, apt does not take a no-break space'],
  [pin.replace('a1', 'a1, b1'), 'line 1, expected names with spaces between them'],
  [pin.replace('Pin-P', 'P'), 'line 1, the pin lacks a line that begins with Pin-Priority:'],
  [pin.replaceAll('\nP', '\n  P'), 'line 1, the pin lacks a line that begins with Pin:'],
  [`${pin}${pin}`, 'line 4, a second Package: needs an empty line'],
  [`${pin}  \n${pin}`, 'line 5, a second Package: needs an empty line'],
  [`\ufeff${pin}`, 'line 1, apt cannot read a byte order mark'],
])('the pin %j, which apt would not follow, is refused', (text, message) => {
  expect(() => pinned(text)).toThrow(message);
});

it.each([
  `# Site\n\nExplanation: a\nExplanation: b, c\n${pin}\n\n${pin}`.replaceAll('\n', '\r\n'),
  'Package: a1\n  /^b{1,2}/ src:c1\n# Pin: version 1\npin: release o=Debian,a=stable\nPin-Priority: -10',
  'Package: *\nPin: origin ""\nPin-Priority: never\n',
])('the pins %j are taken', (text) => {
  expect(() => pinned(text)).not.toThrow();
});

it("apt's passwords are for root, unless the recipe gives a mode", () => {
  const paths = ['auth.conf', 'auth.conf.d/a.conf', 'apt.conf'].map((name) => `/etc/apt/${name}: { content: "" }`);
  const { files } = recipeOf(
    `files: { ${paths.join(', ')}, /etc/apt/auth.conf.d/b.conf: { content: "", mode: "0640" } }`,
  );
  const modes = files.flatMap((file) => (file.path.startsWith('etc/apt/') && file.kind === 'file' ? file.mode : []));
  expect(modes).toEqual([0o600, 0o600, 0o644, 0o640]);
});

it('answers that stand in columns reach debconf without their spaces', () => {
  const { debconf } = recipeOf('debconf: "a  a/b   boolean   true \\na\\ta/c\\tstring\\t\\tx  y"');
  expect(debconf).toBe('a a/b boolean true\na a/c string x  y');
});

it("a recipe's answers follow those of its base", () => {
  writeFileSync(join(top, 'base.yaml'), 'from: debian-13\ndebconf: a a/b string 1');
  expect(recipeOf('debconf: a a/b string 2', 'base').debconf).toBe('a a/b string 1\na a/b string 2');
});

it('farm image recipe names a .deb file from the recipe, and adds again what was left out', () => {
  writeFileSync(join(top, 'my acme.deb'), '');
  const words = [relative('.', join(top, 'my acme.deb')), 'gimp', 'gimp-', 'gimp'];
  const path = writeOwnRecipe(top, 'art', 'minimal', words);
  expect(readFileSync(path, 'utf8')).toContain('./my acme.deb');
  expect(loadRecipe(path).packages).toEqual([join(top, 'my acme.deb'), 'gimp']);
});

it.each(recipeNames())('the recipe %s has no file that steers its packages', (name) => {
  const { files, locale } = recipeOf(name === 'minimal' ? '' : 'language: de_DE\nkeyboard: de', name);
  expect(earlyFilesOf(files, locale)).toEqual([]);
});

it.each([
  ['preferences.d/acme.txt', 'a', [/does not read .* ends in \.pref/]],
  ['apt.conf.d/50acme.pref', 'a', [/does not read .* ends in \.conf/]],
  ['sources.list.d/acme.list', 'deb http://example.org ./', [/takes no packages from/]],
  ['sources.list.d/acme.list', '', []],
  ['preferences.d/acme-1.4.pref', '', []],
  ['preferences', '', []],
])('/etc/apt/%s with %j has the warnings %s', (path, content, warnings) => {
  expect(recipeWarnings(recipeOf(`files: { /etc/apt/${path}: { content: "${content}" } }`))).toEqual(
    warnings.map((pattern) => expect.stringMatching(pattern)),
  );
});
