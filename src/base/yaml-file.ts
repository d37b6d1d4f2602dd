// Reads a YAML file as data, and says at which line and column something is wrong with it.
import { type Document, isMap, isNode, isPair, isScalar, isSeq, LineCounter, parseDocument } from 'yaml';
import type { Complaint } from './complaints.ts';
import { AliasError, plainValue } from './yaml-value.ts';

/** What the text of a file holds, or everything that is wrong with it. */
export type Checked<Data> = { readonly data: Data } | { readonly complaints: readonly Complaint[] };

/** The data of a YAML file; or a message, which begins with `file:line:column:`. */
export type YamlFile<Data> =
  | { readonly kind: 'data'; readonly data: Data }
  | { readonly kind: 'syntax'; readonly message: string }
  | { readonly kind: 'invalid'; readonly message: string; readonly withoutPositions: string };

/** More complaints than a screen has lines help nobody. */
const complaintsMost = 40;

/**
 * Reads `text`, which messages call `file`. `check` gets the plain value, and makes data of it or complains of keys. `prepare` may change the document before
 * that.
 */
export function readYaml<Data>(
  text: string,
  file: string,
  check: (value: unknown) => Checked<Data>,
  prepare: (document: Document) => void = () => {},
): YamlFile<Data> {
  const lines = new LineCounter();
  // The parser's own check for double keys compares each key with all others, which takes seconds for thousands of nodes.
  const document = parseDocument(text, { uniqueKeys: false, logLevel: 'error', lineCounter: lines });
  const place = (offset: number): string => {
    const { line, col } = lines.linePos(offset);
    return `${file}:${line}:${col}`;
  };
  const [error] = document.errors;
  if (error !== undefined) {
    return { kind: 'syntax', message: `${place(error.pos[0])}: ${error.message.replace(/ at line \d+, column \d+:?[\s\S]*/, '')}` };
  }
  prepare(document);
  let value: unknown;
  try {
    value = plainValue(document);
  } catch (error) {
    if (error instanceof AliasError) return { kind: 'syntax', message: `${place(error.offset)}: ${error.message}` };
    throw error;
  }
  const double = [...doubleKeys(document.contents, [])];
  const result = double.length > 0 ? { complaints: double } : check(value);
  if ('data' in result) return { kind: 'data', data: result.data };
  const complaints: readonly Located[] = result.complaints;
  const shown = complaints.slice(0, complaintsMost);
  const rest = complaints.length > complaintsMost ? [`and ${complaints.length - complaintsMost} more`] : [];
  const plain = ({ path, message }: Located): string => (path.length === 0 ? message : `${path.join('.')}: ${message}`);
  const positioned = (each: Located): string => `${place(each.offset ?? offsetOf(document, each.path))}: ${plain(each)}`;
  return { kind: 'invalid', message: [...shown.map(positioned), ...rest].join('\n'), withoutPositions: [...shown.map(plain), ...rest].join('\n') };
}

interface Located extends Complaint {
  /** Position in the text, if `path` leads to another one. */
  readonly offset?: number;
}

/** Complains of keys that stand twice in one map: YAML forbids them, and one of the two values would be lost. */
function* doubleKeys(node: unknown, path: readonly string[]): Iterable<Located> {
  if (!isMap(node) && !isSeq(node)) return;
  const seen = new Set<string>();
  for (const [index, item] of node.items.entries()) {
    const name = isPair(item) ? keyText(item.key) : String(index);
    if (seen.has(name)) yield { path: [...path, name], message: 'this key stands twice', ...offsetOfKey(item) };
    seen.add(name);
    const value = isPair(item) ? item.value : item;
    if (!isScalar(value)) yield* doubleKeys(value, [...path, name]);
  }
}

function keyText(key: unknown): string {
  return String(isScalar(key) ? key.value : key);
}

function offsetOfKey(item: unknown): Pick<Located, 'offset'> {
  const key = isPair(item) && isNode(item.key) ? item.key : undefined;
  return key?.range ? { offset: key.range[0] } : {};
}

/** Returns the position of the value at `path`, or of the nearest thing above the value that is in the text. */
function offsetOf(document: Document, path: readonly PropertyKey[]): number {
  let node: unknown = document.contents;
  let offset = 0;
  for (const key of path) {
    node = child(node, String(key));
    if (!isNode(node) || !node.range) break;
    [offset] = node.range;
  }
  return offset;
}

/** Finds a key by its text. The parser's own `get` takes the key 252 for a number, and paths have text. */
function child(node: unknown, key: string): unknown {
  if (isSeq(node)) return node.items[Number(key)];
  if (!isMap(node)) return undefined;
  const pair = node.items.find((item) => keyText(item.key) === key);
  return isNode(pair?.value) ? pair.value : pair?.key;
}
