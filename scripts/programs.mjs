// Lints all shell, Perl and Python programs during npm test: with shellcheck(1), with perl -c under strict and warnings
// and perlcritic(1), and with pyflakes(1). This includes programs in image recipes. C is checked by clang-format(1) and
// cppcheck(1) here, and by gcc in the build. deletions.mjs checks that each recursive deletion has its proof.
//
// JavaScript and TypeScript strings are linted if prefixed with /* sh */, /* bash */ or /* perl */.
//
// Usage: npm run programs -- [DIRECTORY...]   (paths from the top of the checkout; default: all)
import { spawnSync } from 'node:child_process';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, extname, join } from 'node:path';
import * as ts from 'typescript/ast';
import { parseDocument, visit } from 'yaml';
import { cDirectories } from './compile-c.mjs';
import { deletionErrors } from './deletions.mjs';
import { readOptions } from './options.mjs';
import { lineOf, parseSource } from './parse-source.ts';
import { needsAllLinters, top } from './ready.mjs';

const isDirectory = { expected: 'a directory of the checkout', test: (path) => existsSync(join(top, path, '/')) };
const { positionals } = readOptions(import.meta.url, {}, { max: Infinity, check: isDirectory });

/** @typedef {{ place: string, language: string, text: string }} Program `place` is the path of a file, and for a string also its line. */

const allFolders = ['.ci', 'bench', 'images', 'scripts', 'src', 'templates', 'test'];
const folders = positionals.length > 0 ? positionals : allFolders;

/** The languages of files that do not name their interpreter. */
const languages = new Map([
  ['.sh', 'sh'],
  ['.pl', 'perl'],
  ['.pm', 'perl'],
  ['.py', 'python'],
]);

/** Disabled shellcheck rules, with reasons. */
const exclusions = {
  SC1091: 'files that a program reads, such as /etc/os-release, are on a node and not here',
  SC2013: 'files such as /proc/cmdline are read word by word, and not line by line',
  SC2015: '`A && B || C` is used where B cannot fail, or where C is right after both',
  SC2016: 'text for another program stands in single quotes on purpose',
  SC2317: 'functions that only a trap calls are taken for unreachable code',
};

const cppcheckOptions = [
  '--quiet',
  '--error-exitcode=1',
  '--enable=warning,portability,performance',
  '--inline-suppr',
  '--std=c11',
  '--platform=unix64',
  '-D_GNU_SOURCE',
  '--suppress=normalCheckLevelMaxBranches',
  ...['_Noreturn', 'noreturn'].map((word) => `-D${word}=__attribute__((__noreturn__))`),
];

/** Each version of clang-format formats a little differently. The source suits those of Debian 12 and 13. */
const formatterVersions = ['14', '19'];

const init = 'images/initramfs/init';

const files = folders.flatMap(filesBelow);
const programs = files.flatMap(programsIn);
const work = mkdtempSync(join(tmpdir(), 'farm-programs-'));
let isGood = true;
/** @type {Set<string>} */
const missing = new Set();
try {
  for (const { place, text } of programs) {
    mkdirSync(join(work, dirname(place)), { recursive: true });
    writeFileSync(join(work, place), text);
  }
  // /bin/sh is dash on Debian and the similar ash in the initramfs. Both support `local` and other extensions to POSIX.
  const isOfInit = (/** @type {string} */ place) => place.startsWith(init);
  shellcheck(
    ['--shell=dash'],
    placesOf('sh').filter((place) => !isOfInit(place)),
  );
  shellcheck(['--shell=bash'], placesOf('bash'));
  // The files of init.d/ share their variables, so they are checked as parts of init.
  if (placesOf('sh').some(isOfInit))
    shellcheck(['--shell=dash', '--external-sources', '--check-sourced', '--source-path=SCRIPTDIR'], [join(top, init)]);
  for (const place of placesOf('perl')) run('perl', [`-I${join(top, 'src/base/perl')}`, '-Mstrict', '-wc'], [place]);
  run('perlcritic', ['--quiet', '--profile', join(top, 'scripts/perlcriticrc')], placesOf('perl'));
  run('pyflakes3', [], placesOf('python'));
  checkDeletions();
  const sources = files.filter((place) => /\.[ch]$/.test(place));
  checkFormat(sources.map((place) => join(top, place)));
  for (const directory of Object.values(cDirectories)) {
    const isSelected = sources.some((place) => place.startsWith(`${directory}/`));
    if (isSelected) run('cppcheck', cppcheckOptions, [join(top, directory)]);
  }
} finally {
  // biome-ignore lint/plugin/recursiveDeletion: the same call has created it
  rmSync(work, { recursive: true });
}
console.log(`${programs.length} shell, Perl and Python programs checked`);
process.exitCode = isGood ? 0 : 1;

function placesOf(/** @type {string} */ language) {
  return programs.filter((program) => program.language === language).map(({ place }) => place);
}

function shellcheck(/** @type {string[]} */ options, /** @type {string[]} */ paths) {
  run('shellcheck', [...options, `--exclude=${Object.keys(exclusions)}`], paths);
}

/** Tests and benchmarks delete only their own scratch files, and Biome checks JavaScript and TypeScript. */
function checkDeletions() {
  const errors = files
    .filter((place) => /^(src|templates|images|scripts)\//.test(place) && !/\.(tsx?|mjs|md)$/.test(place))
    .flatMap((place) => deletionErrors(place, readFileSync(join(top, place), 'utf8')));
  for (const error of errors) console.error(error);
  if (errors.length > 0) isGood = false;
}

function checkFormat(/** @type {string[]} */ paths) {
  const { stdout } = spawnSync('clang-format', ['--version'], { encoding: 'utf8' });
  const [, version] = /version (\d+)/.exec(stdout ?? '') ?? [];
  if (version === undefined || formatterVersions.includes(version) || process.env['CI'] !== undefined)
    run('clang-format', ['--dry-run', '--Werror'], paths);
  else leaveOut('clang-format', `whose version is not ${formatterVersions.join(' or ')}`);
}

/** Runs a checker and prints its diagnostics, except Perl's "syntax OK". */
function run(/** @type {string} */ checker, /** @type {string[]} */ options, /** @type {string[]} */ paths) {
  // Without a path, a checker would fail or read its standard input.
  if (paths.length === 0) return;
  const { status, stdout, stderr, error } = spawnSync(checker, [...options, ...paths], { cwd: work, encoding: 'utf8' });
  if (error && 'code' in error && error.code === 'ENOENT' && !needsAllLinters)
    return leaveOut(checker, 'which is not installed');
  if (error) throw error;
  const errors = (stdout + stderr).replace(/^.* syntax OK\n/m, '');
  process.stderr.write(errors);
  if (status !== 0 || errors !== '') isGood = false;
}

/** Names a checker that cannot run, at the end of npm test or else at once. */
function leaveOut(/** @type {string} */ checker, /** @type {string} */ why) {
  if (missing.has(checker)) return;
  missing.add(checker);
  const line = `  the checks of ${checker}, ${why}\n`;
  const skips = process.env['FARM_TEST_SKIPS'];
  if (skips === undefined) process.stderr.write(`Left out:\n${line}`);
  else appendFileSync(skips, line);
}

/** @returns {string[]} */
function filesBelow(/** @type {string} */ folder) {
  return readdirSync(join(top, folder), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name).slice(top.length));
}

/** @returns {Program[]} */
function programsIn(/** @type {string} */ place) {
  const text = readFileSync(join(top, place), 'utf8');
  if (/\.[cm]?[jt]s$/.test(place)) return /\/\* (?:sh|bash|perl) \*\//.test(text) ? programsInStrings(place, text) : [];
  if (place.endsWith('.yaml')) return programsInRecipe(place, text);
  const language = languageOf(text) ?? languages.get(extname(place));
  return language === undefined ? [] : [{ place, language, text }];
}

/** Reads the language of a program from its first line. */
function languageOf(/** @type {string} */ text) {
  return /^#!.*\b(sh|bash|perl|python)3?\b/.exec(text)?.[1];
}

/** @returns {Program[]} */
function programsInRecipe(/** @type {string} */ path, /** @type {string} */ recipe) {
  /** @type {Program[]} */
  const found = [];
  visit(parseDocument(recipe), {
    Scalar(_, { value, range }) {
      const language = typeof value === 'string' ? languageOf(value) : undefined;
      if (language !== undefined)
        found.push({
          place: `${path}:${recipe.slice(0, range?.[0]).split('\n').length}`,
          language,
          text: String(value),
        });
    },
  });
  return found;
}

/** @returns {Program[]} */
function programsInStrings(/** @type {string} */ path, /** @type {string} */ text) {
  /** @type {Program[]} */
  const found = [];
  find(parseSource(path, text));
  return found;

  function find(/** @type {ts.Node} */ node) {
    const [, language] = /\/\* (sh|bash|perl) \*\/\s*$/.exec(text.slice(node.getFullStart(), node.getStart())) ?? [];
    if (language === undefined) node.forEachChild(find);
    else found.push({ place: `${path}:${lineOf(node)}`, language, text: textOf(node) });
  }
}

/**
 * Returns the text of a string expression. Constants from the same file are substituted; other values become a
 * placeholder.
 * @returns {string}
 */
function textOf(/** @type {ts.Node} */ node, isRaw = false) {
  const part = (/** @type {{ text: string, rawText: string }} */ { text, rawText }) => (isRaw ? rawText : text);
  // A template without substitutions has no `rawText`.
  if (ts.isStringLiteralLikeNode(node)) return isRaw ? node.getText().slice(1, -1) : node.text;
  if (ts.isTaggedTemplateExpression(node)) return textOf(node.template, true);
  if (ts.isTemplateExpression(node))
    return part(node.head) + node.templateSpans.map((span) => textOf(span.expression) + part(span.literal)).join('');
  const statements = node.getSourceFile().statements.filter(ts.isVariableStatement);
  const constant = statements
    .flatMap(({ declarationList }) => declarationList.declarations)
    .find(({ name }) => name.getText() === node.getText());
  return constant?.initializer === undefined ? node.getText().replaceAll(/\W+/g, '_') : textOf(constant.initializer);
}
