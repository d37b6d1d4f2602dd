import { join } from 'node:path';
import { FarmError, systemCode } from '../base/errors.ts';
import { readInput, refuseMany } from '../base/files/read-input.ts';
import { decodeLossless } from '../base/lossless-text.ts';
import { shellWord } from '../base/shell.ts';
import { maxItems, readYaml } from '../base/yaml/file.ts';
import { withYamlSpacing } from '../base/yaml/spacing.ts';
import { configFile } from './directory.ts';
import type { Farm } from './farm.ts';
import { readNodeLines } from './node-lines.ts';
import { plainNode } from './plain-nodes.ts';
import type { NodeConfig } from './schema.ts';
import { plainUsers } from './users/plain-users.ts';
import { takeUserLines } from './users/user-lines.ts';
import { validateFarm } from './validate-farm.ts';
import { keepVarsSpelling } from './vars.ts';

/** A farm.yaml that is valid YAML but fails validation. */
export class InvalidConfigError extends FarmError {
  /** The message without file name, lines and columns. */
  readonly withoutPositions: string;

  constructor(message: string, withoutPositions: string) {
    super('config.invalid', message, `correct ${configFile}; for every key, see: farm docs reference/farm.yaml`);
    this.withoutPositions = withoutPositions;
  }
}

/**
 * Reads and checks `<directory>/farm.yaml`. Throws `FarmError` `farm.missing`, `config.syntax` and `config.invalid`.
 */
export function loadFarm(directory: string): Farm {
  const path = join(directory, configFile);
  let text: string;
  try {
    text = readInput(path).toString();
  } catch (error) {
    if (systemCode(error) !== 'ENOENT') throw error;
    throw new FarmError(
      'farm.missing',
      `there is no ${configFile} in ${directory}`,
      `make a farm there with: farm init ${shellWord(directory)}`,
      error,
    );
  }
  return parseFarm(text, directory);
}

/** Reads and checks the `text` of a farm.yaml in `directory`. Throws as `loadFarm`. */
export function parseFarm(text: string, directory: string): Farm {
  refuseMany(text, join(directory, configFile), /\n/g, maxItems, 'lines');
  const quick = quickFarm(text, directory);
  if (quick !== undefined) return quick;
  const file = readYaml(text, join(directory, configFile), (value) => validateFarm(value, directory), keepVarsSpelling);
  if (file.kind === 'data') return file.data;
  if (file.kind === 'syntax')
    throw new FarmError(
      'config.syntax',
      file.message,
      'the file must be valid YAML 1.2; check the indentation, the quotes and each `*name` at that place',
    );
  throw new InvalidConfigError(file.message, file.withoutPositions);
}

/** Returns the text of a farm.yaml for editing, with the repairs of line ends and spaces that `parseFarm` makes. */
export function editableText(bytes: Buffer, directory: string): string {
  const text = decodeLossless(bytes);
  if (withYamlSpacing(text) === text) return text;
  const file = readYaml(text, configFile, (value) => validateFarm(value, directory), keepVarsSpelling);
  return file.kind === 'data' ? file.text : withYamlSpacing(text);
}

/**
 * Fast path for one-line nodes and users. Returns undefined on any other form or error; the full parser then supplies
 * error positions.
 */
function quickFarm(text: string, directory: string): Farm | undefined {
  const userLines: (readonly [name: string, line: string])[] = [];
  const withoutUsers = takeUserLines(
    text,
    ({ name, start, end }) => userLines.push([name, text.slice(start, end)]),
    false,
  );
  const lines = readNodeLines(withoutUsers);
  const users = plainUsers(userLines);
  if (users === undefined || (lines === undefined && users.size === 0)) return undefined;
  const plain = new Map<string, NodeConfig>();
  const others = new Map<string, unknown>();
  for (const [name, fields] of lines?.nodes ?? []) {
    const node = plainNode(name, fields);
    if (node === undefined) others.set(name, fields);
    else plain.set(name, node);
  }
  const rest = valueOfRest(lines?.rest ?? withoutUsers);
  const withNodes = lines === undefined ? rest : withEntries(rest, 'nodes', others);
  if (withNodes === undefined || (users.size > 0 && !hasRoomFor(withNodes, 'users', users))) return undefined;
  const checked = validateFarm(withNodes, directory, plain, users);
  return 'data' in checked ? checked.data : undefined;
}

/** The last text without its one-line nodes and users, and its value. Most edits change only such lines. */
let lastRest: { readonly text: string; readonly value: unknown } | undefined;

/** Returns undefined if `text` is no valid YAML. */
function valueOfRest(text: string): unknown {
  if (lastRest?.text !== text) {
    const file = readYaml(text, configFile, (data) => ({ data }), keepVarsSpelling);
    lastRest = { text, value: file.kind === 'data' ? file.data : undefined };
  }
  return lastRest.value;
}

/** Returns false if the map `key` has one of the names of `entries`, or if `key` was not the top-level key. */
function hasRoomFor(config: unknown, key: string, entries: ReadonlyMap<string, unknown>): config is object {
  if (typeof config !== 'object' || config === null) return false;
  const map: unknown = Reflect.get(config, key);
  return typeof map === 'object' && !Array.isArray(map) && !Object.keys(map ?? {}).some((name) => entries.has(name));
}

/** Adds `entries` to the map `key`. Returns undefined if it has no room for them. */
function withEntries(config: unknown, key: string, entries: ReadonlyMap<string, unknown>): unknown {
  if (!hasRoomFor(config, key, entries)) return undefined;
  return { ...config, [key]: { ...Reflect.get(config, key), ...Object.fromEntries(entries) } };
}
