// Reads farm.yaml: every complaint has its line and column. docs/reference/farm.yaml.md describes the keys.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { FarmError, systemCode } from '../../base/errors.ts';
import { readYaml } from '../../base/yaml-file.ts';
import { checkedFarm } from './checked.ts';
import { configFile } from './directory.ts';
import type { Farm } from './farm.ts';
import { readNodeLines } from './node-lines.ts';
import { plainNode } from './plain-nodes.ts';
import type { NodeText } from './schema.ts';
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

/** Reads and checks `<directory>/farm.yaml`. Throws `FarmError` `farm.missing`, `config.syntax` and `config.invalid`. */
export function loadFarm(directory: string): Farm {
  const path = join(directory, configFile);
  let text: string;
  try {
    text = readFileSync(path, 'utf8');
  } catch (error) {
    if (systemCode(error) !== 'ENOENT') throw error;
    throw new FarmError('farm.missing', `there is no ${configFile} in ${directory}`, 'make a farm there with: farm init', error);
  }
  return parseFarm(text, directory);
}

/** Reads and checks the `text` of a farm.yaml in `directory`. Throws as `loadFarm`. */
export function parseFarm(text: string, directory: string): Farm {
  const quick = quickFarm(text, directory);
  if (quick !== undefined) return quick;
  const file = readYaml(text, join(directory, configFile), (value) => checkedFarm(value, directory), keepVarsSpelling);
  if (file.kind === 'data') return file.data;
  if (file.kind === 'syntax') throw new FarmError('config.syntax', file.message, 'the file is YAML 1.2: check indentation, quotes and each `*name` there');
  throw new InvalidConfigError(file.message, file.withoutPositions);
}

/** Reads a farm.yaml whose nodes have one line each. Returns undefined if a node has another form or anything is wrong: then YAML has to read the whole, for the places. */
function quickFarm(text: string, directory: string): Farm | undefined {
  const lines = readNodeLines(text);
  if (lines === undefined) return undefined;
  const plain = new Map<string, NodeText>();
  const others: Record<string, unknown> = {};
  for (const [name, fields] of lines.nodes) {
    const node = plainNode(name, fields);
    if (node === undefined) others[name] = fields;
    else plain.set(name, node);
  }
  const check = (rest: unknown): ReturnType<typeof checkedFarm> => {
    const isWhole = typeof rest === 'object' && rest !== null && Reflect.get(rest, 'nodes') === null; // else `nodes:` was part of something else
    return isWhole ? checkedFarm({ ...rest, nodes: others }, directory, plain) : { complaints: [] };
  };
  const file = readYaml(lines.rest, configFile, check, keepVarsSpelling);
  return file.kind === 'data' ? file.data : undefined;
}
