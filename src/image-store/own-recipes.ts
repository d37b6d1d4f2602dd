// Finds and writes user recipes (NAME.yaml in the farm directory) for `farm image recipe`.

import { existsSync } from 'node:fs';
import { dirname, relative, resolve } from 'node:path';
import { isSeq, parseDocument } from 'yaml';
import { FarmError } from '../base/errors.ts';
import { isWithin } from '../base/files/paths.ts';
import { withPlainSpaces } from '../base/files/plain-spacing.ts';
import { replaceFile } from '../base/files/replace-file.ts';
import { schemaLine } from '../base/yaml/schema-line.ts';
import { configFile } from '../config/directory.ts';
import {
  imageNamePattern,
  isRecipePath,
  loadRecipe,
  ownRecipe,
  parseRecipe,
  recipeDocument,
  recipeNames,
} from '../image/recipe.ts';
import { entryProblem, isDebFile, packageOf } from '../image/recipe-packages.ts';

/** The build writes this file. Its path is in users' recipes, so it must stay. */
const recipeSchemaFile = new URL('../../dist/schemas/recipe.json', import.meta.url);

/** Resolves a name to a user recipe's path, even if a built-in one has that name. Anything else is returned unchanged. */
export function recipeIn(directory: string, word: string): string {
  return isReserved(word) ? word : (ownRecipe(directory, word) ?? word);
}

function isReserved(name: string): boolean {
  return `${name}.yaml` === configFile;
}

/** Creates or extends a recipe and returns its path. Throws `recipe.*` before changing anything. */
export function writeOwnRecipe(
  directory: string,
  name: string,
  from: string | undefined,
  packages: readonly string[],
): string {
  if (!imageNamePattern.test(name) || isRecipePath(name) || isReserved(name)) {
    throw new FarmError(
      'recipe.invalid',
      `${JSON.stringify(name)} cannot be a recipe's name`,
      'use lower-case letters, digits, dots and hyphens, and not the name farm',
    );
  }
  // A shell splits a pasted list, or $(cat FILE), at neither CR nor no-break spaces.
  const names = packages.flatMap((each) =>
    each === '' || (isDebFile(each) && existsSync(each))
      ? [each]
      : (withPlainSpaces(each).replaceAll('\r', ' ').match(/[^ ]+/g) ?? []),
  );
  const entries = names.map((each) => entryFor(each, directory));
  const path = resolve(directory, `${name}.yaml`);
  const exists = existsSync(path);
  if (exists && from !== undefined)
    throw new FarmError('recipe.invalid', `${path} exists already`, 'leave out --from to add packages to it');
  if (exists) loadRecipe(path);
  const base = from ?? (recipeNames().includes(name) ? name : 'debian-13');
  const document = exists ? recipeDocument(path) : parseDocument(firstText(path, base));
  for (const each of entries) {
    const list = document.get('packages');
    if (!isSeq(list)) document.set('packages', document.createNode([each]));
    else if (list.toJSON().findLast((entry) => packageOf(String(entry)) === packageOf(each)) !== each)
      list.add(document.createNode(each));
  }
  const text = document.toString({ lineWidth: 0 });
  parseRecipe(text, path);
  replaceFile(path, text);
  return path;
}

/** The path of a .deb file starts in the working directory on the command line, and in `directory` in the recipe. */
function entryFor(word: string, directory: string): string {
  const problem = entryProblem(word);
  if (problem !== undefined)
    throw new FarmError(
      'recipe.invalid',
      `${JSON.stringify(word)} is not a valid Debian package name: ${problem}`,
      'separate the names with spaces; apt-cache search WORD finds packages',
    );
  if (!isDebFile(word)) return word;
  return isWithin(resolve(word), resolve(directory)) ? `./${relative(directory, word)}` : resolve(word);
}

function firstText(path: string, from: string): string {
  const found = recipeIn(dirname(path), from);
  const document = parseDocument(
    `${schemaLine(recipeSchemaFile)}\n# A recipe of this farm. For every key, see: farm docs reference/recipe\n\nfrom: none\n`,
  );
  document.set('from', isRecipePath(found) ? `./${relative(dirname(path), resolve(found))}` : found);
  return String(document);
}
