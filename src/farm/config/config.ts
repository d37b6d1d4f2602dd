// Loads farm.yaml, reporting errors with line and column. See docs/reference/farm.yaml.md.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { FarmError, systemCode } from '../../base/errors.ts';
import { readYaml } from '../../base/yaml-file.ts';
import { configFile } from './directory.ts';
import type { Farm } from './farm.ts';
import { readNodeLines } from './node-lines.ts';
import { plainNode } from './plain-nodes.ts';
import type { NodeConfig } from './schema.ts';
import { validateFarm } from './validate-farm.ts';
import { keepVarsSpelling } from './vars.ts';

/** A farm.yaml that is valid YAML but fails validation. */
export class InvalidConfigError extends FarmError {
  /** The message without file name, lines and columns. */
  readonly withoutPositions: string;

  constructor(message: string, withoutPositions: string) {
    super('config.invalid', message, `correct ${configFile}; docs/reference/farm.yaml.md describes every key`);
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
    text = readFileSync(path, 'utf8');
  } catch (error) {
    if (systemCode(error) !== 'ENOENT') throw error;
    throw new FarmError(
      'farm.missing',
      `there is no ${configFile} in ${directory}`,
      'make a farm there with: farm init',
      error,
    );
  }
  return parseFarm(text, directory);
}

/** Reads and checks the `text` of a farm.yaml in `directory`. Throws as `loadFarm`. */
export function parseFarm(text: string, directory: string): Farm {
  const quick = quickFarm(text, directory);
  if (quick !== undefined) return quick;
  const file = readYaml(text, join(directory, configFile), (value) => validateFarm(value, directory), keepVarsSpelling);
  if (file.kind === 'data') return file.data;
  if (file.kind === 'syntax')
    throw new FarmError(
      'config.syntax',
      file.message,
      'the file is YAML 1.2: check indentation, quotes and each `*name` there',
    );
  throw new InvalidConfigError(file.message, file.withoutPositions);
}

/**
 * Fast path for one-line nodes. Returns undefined on any other form or error; the full parser then supplies error
 * positions.
 */
function quickFarm(text: string, directory: string): Farm | undefined {
  const lines = readNodeLines(text);
  if (lines === undefined) return undefined;
  const plain = new Map<string, NodeConfig>();
  const others: Record<string, unknown> = {};
  for (const [name, fields] of lines.nodes) {
    const node = plainNode(name, fields);
    if (node === undefined) others[name] = fields;
    else plain.set(name, node);
  }
  const check = (rest: unknown): ReturnType<typeof validateFarm> => {
    // Otherwise the matched `nodes:` was not the top-level key.
    const isWhole = typeof rest === 'object' && rest !== null && Reflect.get(rest, 'nodes') === null;
    return isWhole ? validateFarm({ ...rest, nodes: others }, directory, plain) : { issues: [] };
  };
  const file = readYaml(lines.rest, configFile, check, keepVarsSpelling);
  return file.kind === 'data' ? file.data : undefined;
}
