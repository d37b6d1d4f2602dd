// Reads image recipes, the YAML files that list packages, files and settings of a node's root file system.

import { readdirSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type Document, parseDocument } from 'yaml';
import * as z from 'zod';
import { FarmError, systemCode } from '../base/errors.ts';
import { noBreakSpace, shebangProblem, withPlainLineEnds } from '../base/files/plain-spacing.ts';
import { type InputKind, readInput } from '../base/files/read-input.ts';
import { printable } from '../base/printable.ts';
import { describeZodIssue, didYouMean, toValidationIssues, type ValidationIssue } from '../base/validation-errors.ts';
import { type Checked, readYaml } from '../base/yaml/file.ts';
import { withYamlSpacing } from '../base/yaml/spacing.ts';
import { pinIssues } from './apt/preferences.ts';
import { aptFileWarnings } from './apt/recipe-settings.ts';
import { debconfSchema } from './debconf.ts';
import { type ModuleChoice, type ModuleClassName, moduleClasses } from './formats/modules.ts';
import { type Locale, localeFiles, localePatterns, resolveLocale } from './locale.ts';
import { type Distribution, distributions, type Sources } from './mirror.ts';
import { quickStartFiles } from './quick-start.ts';
import type { RecipeFile } from './recipe-file.ts';
import { isDebFile, latestEntries, packageEntrySchema, packageNameSchema } from './recipe-packages.ts';
import { decodePublicKeys, type Repository, repositoriesSchema, repositoryKeys } from './repositories.ts';

/** A program that runs as root in the image, after its packages and files are there. */
interface RecipeScript {
  /** Identifies the script in messages. */
  readonly name: string;
  readonly content: Buffer;
}

export interface Recipe extends Sources {
  /** The image's name: the recipe's file name without `.yaml`. */
  readonly name: string;
  /** `packages`: a full distribution; `busybox`: a busybox root into which packages are only unpacked. */
  readonly base: 'packages' | 'busybox';
  readonly mirror: string | undefined;
  readonly components: readonly string[];
  readonly acceptsExpired: boolean;
  /** Path of the file with the mirror's keys; undefined for the distribution's keys. */
  readonly keyring: string | undefined;
  /** Upper bound on file timestamps, in seconds since 1970 (SOURCE_DATE_EPOCH). */
  readonly epoch: number;
  /** Entries as recipe-packages.ts describes them. The path of a .deb file is absolute. */
  readonly packages: readonly string[];
  /** Lines for debconf-set-selections(1). */
  readonly debconf: string;
  /** The kernel package, or a package that depends on it. */
  readonly kernel: string;
  /** Kernel modules to include in the initramfs. */
  readonly modules: ModuleChoice;
  /** True if the initramfs gets the firmware that wired NICs need. Only Debian has it in small packages. */
  readonly hasNicFirmware: boolean;
  readonly exclude: readonly string[];
  readonly locale: Locale;
  /** Translation package names without the language suffix. */
  readonly translations: readonly string[];
  readonly files: readonly RecipeFile[];
  readonly repositories: readonly Repository[];
  readonly scripts: readonly RecipeScript[];
}

/** Directory of the built-in recipes and initramfs files. */
export const imagesSource = fileURLToPath(new URL('../../images/', import.meta.url));

export const imageNamePattern: RegExp = /^[a-z0-9][a-z0-9.-]*$/;

const pathSchema = z
  .string()
  .refine(
    (path) => /^(\/[^/\0]+)+$/.test(path) && !/\/\.\.?(\/|$)/.test(path),
    'expected an absolute path without . and ..',
  );
const modeSchema = z
  .string('expected a mode in quotes, such as "0755"')
  .regex(/^[0-7]{3,4}$/, 'expected a mode in octal and in quotes, such as "0755"');
const fileSchema = z.union(
  [
    z.strictObject({ link: z.string().min(1) }),
    z.strictObject({ content: z.string(), mode: modeSchema.optional() }),
    z.strictObject({ source: z.string().min(1), mode: modeSchema.optional() }),
  ],
  'expected one of: link: TARGET; content: TEXT; source: FILE beside the recipe; the last two may have a mode in quotes, such as "0755"',
);
const scriptSchema = z.union(
  [z.string().min(1), z.strictObject({ run: z.string().min(1) })],
  'expected the name of a file beside the recipe, or run: COMMANDS',
);
const classNames = Object.keys(moduleClasses) as [ModuleClassName, ...ModuleClassName[]];
const suiteSchema = z
  .string()
  .regex(/^[a-z][a-z0-9-]*$/, 'expected the code name of a release, such as trixie or noble');
const urlOrNone = (example: string) => {
  const expected = `expected none, or the address of ${example}`;
  return z.union([z.literal('none'), z.url({ protocol: /^https?$/, error: expected })], expected).optional();
};
const serverOrPattern = (pattern: RegExp, example: string) => {
  const expected = `expected server, or ${example}`;
  return z
    .string(expected)
    .refine((text) => text === 'server' || pattern.test(text), expected)
    .optional();
};
const keysSchema = z.strictObject({
  from: z.string().min(1).optional(),
  base: z.enum(['packages', 'busybox']).optional(),
  distribution: z.enum(Object.keys(distributions) as [Distribution, ...Distribution[]]).optional(),
  suite: suiteSchema,
  mirror: z
    .url({
      protocol: /^https?$/,
      error: 'expected the address of a mirror, such as http://deb.debian.org/debian; a directory needs a web server',
    })
    .optional(),
  updates: urlOrNone('a mirror that has the updates, such as http://deb.debian.org/debian'),
  security: urlOrNone('security fixes, such as http://deb.debian.org/debian-security'),
  accept_expired: z.boolean('expected true or false').optional(),
  components: z
    .array(z.string().regex(/^[a-z][a-z0-9-]*$/, 'expected a component of the archive, such as non-free-firmware'))
    .default([]),
  keyring: z.string().min(1).optional(),
  epoch: z.iso
    .datetime({ offset: true, error: 'expected a time such as 2026-01-01T00:00:00Z' })
    .transform((text) => Math.floor(Date.parse(text) / 1000)),
  packages: z.array(packageEntrySchema),
  debconf: debconfSchema.default(''),
  kernel: packageNameSchema.optional(),
  modules: z.union([z.literal('all'), z.array(z.enum(classNames))], { error: moduleClassError }),
  nic_firmware: z.boolean('expected true or false').optional(),
  exclude: z.array(z.string().startsWith('/', 'expected a pattern that starts with /')).default([]),
  start: z.enum(['everything', 'needed'], 'expected everything or needed').optional(),
  language: serverOrPattern(localePatterns.language, 'a language with its country, such as de_DE'),
  keyboard: serverOrPattern(localePatterns.keyboard, 'a layout such as de or ch(fr)'),
  timezone: serverOrPattern(localePatterns.timezone, 'a zone such as Europe/Berlin'),
  translations: z
    .array(
      z
        .string()
        .regex(
          /^[a-z0-9][a-z0-9.+-]+$/,
          'expected the name of a package without its language, such as libreoffice-l10n',
        ),
    )
    .default([]),
  files: z.record(pathSchema, fileSchema).default({}),
  repositories: repositoriesSchema.default({}),
  scripts: z.array(scriptSchema).default([]),
});
/** A recipe with `from` needs no other key. */
export const derivedRecipeSchema = keysSchema.partial({ suite: true, epoch: true, packages: true, modules: true });

/** The keys that name other files. */
type Loaded = Pick<Recipe, 'files' | 'repositories' | 'scripts'>;

/** A recipe merged with its ancestors, with file contents loaded. */
type Keys = Omit<z.output<typeof keysSchema>, keyof Loaded> & Loaded;

/** Names the invalid module class; zod would only report that the union does not match. */
function moduleClassError({ input }: { readonly input?: unknown }): string {
  const expected = `expected all, or a list of: ${classNames.join(', ')}`;
  const words = (Array.isArray(input) ? input : [input]).filter((word) => typeof word === 'string');
  const wrong = words.find((word) => !classNames.some((name) => name === word));
  return wrong === undefined
    ? expected
    : `there is no module class ${wrong}${didYouMean(wrong, ['all', ...classNames])}; ${expected}`;
}

export function isPackageName(text: string): boolean {
  return packageNameSchema.safeParse(text).success;
}

/** Lists the built-in recipes, sorted. */
export function recipeNames(): readonly string[] {
  return readdirSync(imagesSource)
    .filter((name) => name.endsWith('.yaml'))
    .map((name) => basename(name, '.yaml'))
    .sort();
}

/**
 * Loads a built-in recipe by name, or a file if the argument contains a slash or ends in `.yaml`. Throws `FarmError`
 * `recipe.*`.
 */
export function loadRecipe(nameOrPath: string): Recipe {
  const { text, path } = findRecipe(nameOrPath, '.');
  return parseRecipe(text, path);
}

export function isRecipePath(nameOrPath: string): boolean {
  return nameOrPath.includes('/') || nameOrPath.endsWith('.yaml');
}

/** Returns the path of NAME.yaml in `directory`. It hides a built-in recipe, unless it is something else, such as a node list. */
export function ownRecipe(directory: string, name: string): string | undefined {
  const path = resolve(directory, `${name}.yaml`);
  if (isRecipePath(name) || !statSync(path, { throwIfNoEntry: false })?.isFile()) return undefined;
  if (!recipeNames().includes(name)) return path;
  const document = recipeDocument(path);
  const isRecipe =
    document.errors.length > 0 || Object.keys(derivedRecipeSchema.shape).some((key) => document.has(key));
  return isRecipe ? path : undefined;
}

/** Parses a recipe file with the repairs of line ends and spaces that loading it makes. It may be invalid. */
export function recipeDocument(path: string): Document {
  const text = readInput(path).toString();
  const file = readYaml(text, path, (data) =>
    derivedRecipeSchema.safeParse(data).success ? { data } : { issues: [] },
  );
  return parseDocument(file.kind === 'data' ? file.text : withYamlSpacing(text));
}

/** Resolves the `from` of the recipe at `path`. A recipe that hides a built-in one can still be made from that. */
function baseOf(from: string, path: string): string {
  const own = ownRecipe(dirname(path), from);
  if (own === undefined) return from;
  const meansBuiltIn = recipeNames().includes(from) && lineageOf(own).has(resolve(path));
  return meansBuiltIn ? from : own;
}

/** Returns true if `name` is the recipe `base`, or a recipe in `directory` that is made from it, also through others. */
export function isMadeFrom(directory: string, name: string, base: string): boolean {
  const own = ownRecipe(directory, name);
  return own === undefined ? name === base : [...lineageOf(own)].some((path) => basename(path, '.yaml') === base);
}

/** Returns `path` and the files that it is made from. Whoever loads them reports their errors. */
function lineageOf(path: string): ReadonlySet<string> {
  const paths = new Set([path]);
  for (const each of paths) {
    if (!statSync(each, { throwIfNoEntry: false })?.isFile()) break;
    const from = recipeDocument(each).get('from');
    if (typeof from === 'string') paths.add(resolve(dirname(each), isRecipePath(from) ? from : `${from}.yaml`));
  }
  return paths;
}

function findRecipe(nameOrPath: string, directory: string): { readonly text: string; readonly path: string } {
  const isPath = isRecipePath(nameOrPath);
  const path = isPath ? resolve(directory, nameOrPath) : join(imagesSource, `${nameOrPath}.yaml`);
  const guess = isPath ? '' : didYouMean(nameOrPath, recipeNames());
  const hint = isPath
    ? 'correct the path, or give the name of a built-in recipe'
    : `there are: ${recipeNames().join(', ')}; or give the path of your own`;
  return {
    text: read(
      path,
      'recipe.missing',
      `there is no recipe ${isPath ? path : `${nameOrPath}${guess}`}`,
      hint,
    ).toString(),
    path,
  };
}

/** Parses a recipe. `source` files are relative to `path`. Throws `FarmError` `recipe.*`. */
export function parseRecipe(text: string, path: string): Recipe {
  const name = basename(path, '.yaml');
  if (!imageNamePattern.test(name)) {
    throw new FarmError(
      'recipe.invalid',
      `${path}: "${name}" cannot be an image's name`,
      'rename the file: lowercase letters, digits, dots and hyphens',
    );
  }
  const {
    from: _,
    base = 'packages',
    distribution = 'debian',
    nic_firmware: wantsNicFirmware = false,
    accept_expired: acceptsExpired = false,
    start,
    language,
    keyboard,
    timezone,
    ...keys
  } = readKeys(text, path, []);
  const locale = resolveLocale({ language, keyboard, timezone });
  return {
    ...keys,
    name,
    base,
    distribution,
    locale,
    acceptsExpired,
    hasNicFirmware: wantsNicFirmware && distribution === 'debian',
    kernel: keys.kernel ?? distributions[distribution].kernel,
    keyring: keys.keyring,
    mirror: keys.mirror?.replace(/\/$/, ''),
    updates: keys.updates?.replace(/\/$/, ''),
    security: keys.security?.replace(/\/$/, ''),
    files: mergeFiles(
      mergeFiles(start === 'needed' ? quickStartFiles(imagesSource) : [], keys.files),
      localeFiles(locale),
    ),
  };
}

/** Reads a recipe and its ancestors. `derivedPaths` is for cycle detection. */
function readKeys(text: string, path: string, derivedPaths: readonly string[]): Keys {
  if (derivedPaths.includes(path))
    throw new FarmError('recipe.invalid', `${path} is made from itself`, `correct from: in ${derivedPaths.at(-1)}`);
  const yaml = readYaml(text, path, (value): Checked<Keys> => {
    const hasFrom = typeof value === 'object' && value !== null && 'from' in value;
    const parsed = (hasFrom ? derivedRecipeSchema : keysSchema).safeParse(value, { error: describeZodIssue });
    if (!parsed.success) return { issues: toValidationIssues(parsed.error.issues, keysAt) };
    const { from, keyring, packages = [], files, repositories, scripts, ...written } = parsed.data;
    const own = {
      ...written,
      ...(keyring === undefined ? {} : { keyring: resolve(dirname(path), keyring) }),
      packages: packages.map((entry) => (isDebFile(entry) ? debFile(entry, path) : entry)),
      files: Object.entries(files).map(([at, file]) => recipeFile(at, file, path)),
      repositories: Object.entries(repositories).map(([name, { key, ...repository }]) => ({
        ...repository,
        name,
        key: key === undefined ? undefined : repositoryKey(name, key, path),
      })),
      scripts: scripts.map((script, index) => recipeScript(script, index, path)),
    };
    const below = from === undefined ? undefined : findRecipe(baseOf(from, path), dirname(path));
    // Without `from`, the schema has enforced all required keys.
    const keys =
      below === undefined
        ? (own as Keys)
        : mergeRecipes(readKeys(below.text, below.path, [...derivedPaths, path]), own);
    const errors = [...pinIssues(own.files), ...(keys.base === 'busybox' ? validateBusyboxRecipe(keys) : [])];
    return errors.length > 0 ? { issues: errors } : { data: keys };
  });
  if (yaml.kind === 'data') return yaml.data;
  throw new FarmError(
    'recipe.invalid',
    yaml.message,
    'correct the recipe; for every key, see: farm docs reference/recipe',
  );
}

/** Merges lists and files; other keys of `own` override those of `below`. */
function mergeRecipes(below: Keys, own: Loaded & Omit<z.output<typeof derivedRecipeSchema>, keyof Loaded>): Keys {
  const both = (key: 'components' | 'exclude' | 'translations') => ({
    [key]: [...new Set([...below[key], ...(own[key] ?? [])])],
  });
  const lists = { ...both('components'), ...both('exclude'), ...both('translations') };
  const repositories = new Map([...below.repositories, ...own.repositories].map((each) => [each.name, each]));
  return Object.assign({}, below, own, lists, {
    packages: latestEntries([...below.packages, ...(own.packages ?? [])]),
    debconf: [below.debconf, own.debconf].filter((text) => text !== '').join('\n'),
    files: mergeFiles(below.files, own.files),
    repositories: [...repositories.values()],
    scripts: [...below.scripts, ...own.scripts],
  });
}

function mergeFiles(below: readonly RecipeFile[], above: readonly RecipeFile[]): readonly RecipeFile[] {
  return [...below.filter((file) => !above.some((other) => other.path === file.path)), ...above];
}

function validateBusyboxRecipe(keys: Keys): readonly ValidationIssue[] {
  const settings = (['language', 'keyboard', 'timezone'] as const).filter((key) => keys[key] !== undefined);
  return [
    ...(keys.exclude.length > 0
      ? [{ path: ['exclude'], message: 'packages on base: busybox are unpacked whole, so nothing can be excluded' }]
      : []),
    ...(keys.scripts.length > 0
      ? [{ path: ['scripts'], message: 'base: busybox runs no scripts; use farm image exec' }]
      : []),
    ...(keys.debconf === '' ? [] : [{ path: ['debconf'], message: 'packages on base: busybox ask no questions' }]),
    ...settings.map((key) => ({ path: [key], message: `base: busybox has no ${key} to set` })),
  ];
}

/** Lists the valid keys; the file schema names its keys in its own message. */
function keysAt(path: readonly PropertyKey[]): readonly string[] {
  if (path[0] === 'repositories' && path.length === 2) return repositoryKeys;
  return path.length === 0 ? Object.keys(keysSchema.shape) : [];
}

/** The files with apt's passwords. Anybody on the network can download a file of an image that all users may read. */
const aptPasswordsPattern = /^\/etc\/apt\/auth\.conf(\.d\/|$)/;

function recipeFile(at: string, file: z.infer<typeof fileSchema>, recipe: string): RecipeFile {
  const path = Buffer.from(at.slice(1)).toString('latin1');
  if ('link' in file) return { path, kind: 'symlink', target: Buffer.from(file.link).toString('latin1') };
  const mode = Number.parseInt(file.mode ?? (aptPasswordsPattern.test(at) ? '0600' : '0644'), 8);
  if ('content' in file) return { path, kind: 'file', content: Buffer.from(file.content), mode };
  return { path, kind: 'file', content: readBeside(recipe, file.source, `the source of ${at}`, 'copied'), mode };
}

function debFile(entry: string, recipe: string): string {
  const path = resolve(dirname(recipe), entry);
  if (statSync(path, { throwIfNoEntry: false })?.isFile() === true) return path;
  throw new FarmError(
    'recipe.invalid',
    `${recipe}: there is no file ${path}, which packages: names`,
    'correct the recipe',
  );
}

function repositoryKey(name: string, file: string, recipe: string): Buffer {
  const key = decodePublicKeys(readBeside(recipe, file, `the key of ${name}`));
  if (key !== undefined) return key;
  throw new FarmError(
    'recipe.invalid',
    `${recipe}: ${file}, the key of ${name}, is not an OpenPGP public key`,
    "download the vendor's key again, or write it with gpg --export",
  );
}

/** Returns what is probably a mistake in the recipe's files and scripts, but may be meant. */
export function recipeWarnings({ files, scripts }: Pick<Recipe, 'files' | 'scripts'>): readonly string[] {
  return [
    ...aptFileWarnings(files),
    ...files.flatMap((file) => {
      const problem = file.kind === 'file' ? shebangProblem(file.content) : undefined;
      return problem === undefined ? [] : [`/${file.path} of the recipe cannot run: ${problem}`];
    }),
    ...scripts.flatMap(({ name, content }) => {
      const lines = content.includes(0) ? [] : content.toString().split('\n');
      const line = lines.find((each) => noBreakSpace.test(each.replace(/"[^"]*"|'[^']*'|#.*/g, '')));
      return line === undefined
        ? []
        : [
            `${name} has a no-break space, which a shell does not take for a space: ${printable(line.trim().slice(0, 80))}`,
          ];
    }),
  ];
}

/** A script that names no interpreter runs in a shell that stops at the first error. */
function recipeScript(script: z.infer<typeof scriptSchema>, index: number, recipe: string): RecipeScript {
  const isFile = typeof script === 'string';
  const name = `script ${isFile ? script : index + 1} of ${basename(recipe)}`;
  const written = isFile
    ? readBeside(recipe, script, 'which scripts: names (a command needs run: in front of it)')
    : Buffer.from(script.run);
  const content = hasCrLineEnds(written)
    ? Buffer.from(withPlainLineEnds(written.toString('latin1')), 'latin1')
    : written;
  const problem = shebangProblem(content);
  if (problem !== undefined)
    throw new FarmError('recipe.invalid', `${name} cannot run: ${problem}`, 'correct the script');
  const start = content.toString('latin1', 0, 4);
  const isProgram = start.startsWith('#!') || start.startsWith('\x7fELF');
  return { name, content: isProgram ? content : Buffer.concat([Buffer.from('#!/bin/sh -e\n'), content]) };
}

/** The first line decides, since a CR further down may be data. So may anything in a file with a NUL. */
function hasCrLineEnds(script: Buffer): boolean {
  if (script.includes(0)) return false;
  const text = script.toString('latin1');
  return text.includes('\n') ? /^[^\n]*\r\n/.test(text) : /^#.*\r|\r$/.test(text);
}

function readBeside(recipe: string, file: string, role: string, kind?: InputKind): Buffer {
  const path = resolve(dirname(recipe), file);
  return read(path, 'recipe.invalid', `${recipe}: there is no ${path}, ${role}`, 'correct the recipe', kind);
}

function read(path: string, code: string, message: string, hint: string, kind?: InputKind): Buffer {
  try {
    return readInput(path, kind);
  } catch (error) {
    if (systemCode(error) !== 'ENOENT') throw error;
    throw new FarmError(code, message, hint, error);
  }
}
