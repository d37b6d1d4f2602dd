// Checks all shell and Perl programs, as part of npm test: shellcheck(1), and perl -c with strict and warnings (perlrun(1)).
// A program inside a JavaScript or TypeScript file is checked if its string has its language in front: /* sh */, /* bash */ or /* perl */.
// Programs inside the recipes of images are checked too.
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import ts from 'typescript';
import { parseDocument, visit } from 'yaml';
import { top } from './ready.mjs';

/** @typedef {{ place: string, language: string, text: string }} Program `place` is the path of a file, and for a string also its line. */

const folders = ['.ci', 'bench', 'images', 'scripts', 'src', 'templates', 'test'];

/** The rules of shellcheck that do not hold here, each with the reason. */
const exclusions = {
  SC1091: 'files that a program reads, such as /etc/os-release, are on a node and not here',
  SC2013: 'files such as /proc/cmdline are read word by word, and not line by line',
  SC2015: '`A && B || C` is used where B cannot fail, or where C is right after both',
  SC2016: 'text for another program stands in single quotes on purpose',
  SC2317: 'functions that only a trap calls are taken for unreachable code',
};

const programs = folders.flatMap(filesBelow).flatMap(programsIn);
const work = mkdtempSync(join(tmpdir(), 'farm-programs-'));
let isGood = true;
try {
  for (const { place, text } of programs) {
    mkdirSync(join(work, dirname(place)), { recursive: true });
    writeFileSync(join(work, place), text);
  }
  // /bin/sh is dash on Debian, and an ash like it in the initramfs: both have `local`, and more that POSIX leaves open.
  for (const [language, shell] of [
    ['sh', 'dash'],
    ['bash', 'bash'],
  ]) {
    const places = programs.filter((program) => program.language === language).map(({ place }) => place);
    run('shellcheck', [`--shell=${shell}`, `--exclude=${Object.keys(exclusions)}`, ...places]);
  }
  for (const { place } of programs.filter(({ language }) => language === 'perl')) run('perl', [`-I${join(top, 'src/helpers')}`, '-Mstrict', '-wc', place]);
} finally {
  rmSync(work, { recursive: true });
}
console.log(`${programs.length} shell and Perl programs checked`);
process.exitCode = isGood ? 0 : 1;

/** Runs a checker, which prints its complaints. Perl also prints that the syntax is right, which is left out. */
function run(/** @type {string} */ checker, /** @type {string[]} */ args) {
  const { status, stdout, stderr, error } = spawnSync(checker, args, { cwd: work, encoding: 'utf8' });
  if (error) throw error;
  const complaints = (stdout + stderr).replace(/^.* syntax OK\n/m, '');
  process.stderr.write(complaints);
  if (status !== 0 || complaints !== '') isGood = false;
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
  const language = languageOf(text) ?? /\.(sh|pl)$/.exec(place)?.[1]?.replace('pl', 'perl');
  return language === undefined ? [] : [{ place, language, text }];
}

/** Reads the language of a program from its first line. */
function languageOf(/** @type {string} */ text) {
  return /^#!.*\b(sh|bash|perl)\b/.exec(text)?.[1];
}

/** @returns {Program[]} */
function programsInRecipe(/** @type {string} */ path, /** @type {string} */ recipe) {
  /** @type {Program[]} */
  const found = [];
  visit(parseDocument(recipe), {
    Scalar(_, { value, range }) {
      const language = typeof value === 'string' ? languageOf(value) : undefined;
      if (language !== undefined) found.push({ place: `${path}:${recipe.slice(0, range?.[0]).split('\n').length}`, language, text: String(value) });
    },
  });
  return found;
}

/** @returns {Program[]} */
function programsInStrings(/** @type {string} */ path, /** @type {string} */ text) {
  const file = ts.createSourceFile(path, text, ts.ScriptTarget.Latest, true);
  // A file whose name ends in -script.ts may have a part that several programs share.
  const shared = [...text.matchAll(/ from '(\.[^']*-script\.ts)'/g)].map(([, name = '']) => join(top, dirname(path), name));
  const sources = [...shared.map((name) => ts.createSourceFile(name, readFileSync(name, 'utf8'), ts.ScriptTarget.Latest, true)), file];
  /** @type {Map<string, ts.Expression>} */
  const constants = new Map();
  for (const statement of sources.flatMap(({ statements }) => [...statements])) {
    if (!ts.isVariableStatement(statement)) continue;
    for (const { name, initializer } of statement.declarationList.declarations) if (initializer !== undefined) constants.set(name.getText(), initializer);
  }
  /** @type {Program[]} */
  const found = [];
  find(file);
  return found;

  function find(/** @type {ts.Node} */ node) {
    const [, language] = /\/\* (sh|bash|perl) \*\/\s*$/.exec(text.slice(node.getFullStart(), node.getStart())) ?? [];
    if (language === undefined) ts.forEachChild(node, find);
    else found.push({ place: `${path}:${file.getLineAndCharacterOfPosition(node.getStart()).line + 1}`, language, text: textOf(node) });
  }

  /** The text that a string has when farm runs. A value that is not known here is replaced by its name. */
  function textOf(/** @type {ts.Node} */ node) {
    /** @type {string} */
    let value;
    if (ts.isStringLiteralLike(node)) value = node.text;
    else if (ts.isTemplateExpression(node)) value = node.head.text + node.templateSpans.map((span) => textOf(span.expression) + span.literal.text).join('');
    else if (ts.isBinaryExpression(node)) value = textOf(node.left) + textOf(node.right);
    else if (ts.isTaggedTemplateExpression(node)) value = raw(node.template);
    else if (ts.isIdentifier(node) && constants.has(node.text)) value = textOf(/** @type {ts.Expression} */ (constants.get(node.text)));
    else value = node.getText().replaceAll(/\W+/g, '_');
    return value;
  }

  /** The text of a template of String.raw, in which a backslash is a backslash. */
  function raw(/** @type {ts.TemplateLiteral} */ template) {
    if (ts.isNoSubstitutionTemplateLiteral(template)) return template.rawText ?? template.text;
    return (template.head.rawText ?? '') + template.templateSpans.map((span) => textOf(span.expression) + (span.literal.rawText ?? '')).join('');
  }
}
