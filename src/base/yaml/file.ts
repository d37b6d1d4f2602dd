// Parses and validates a YAML file, reporting errors with line and column.

import { type Document, isMap, isNode, isPair, isScalar, isSeq, LineCounter, parseDocument } from 'yaml';
import { refuseLongLines, refuseMany } from '../files/read-input.ts';
import type { ValidationIssue } from '../validation-errors.ts';
import { noBreakSpaceNote, withYamlSpacing } from './spacing.ts';
import { AliasError, plainValue } from './value.ts';

/** Validated data, or all validation errors. */
export type Checked<Data> = { readonly data: Data } | { readonly issues: readonly ValidationIssue[] };

/** The data of a YAML file, with the text that had them; or a message, which begins with `file:line:column:`. */
export type YamlFile<Data> =
  | { readonly kind: 'data'; readonly data: Data; readonly text: string }
  | { readonly kind: 'syntax'; readonly message: string }
  | { readonly kind: 'invalid'; readonly message: string; readonly withoutPositions: string };

/** The most errors that a message lists, which fill about one screen. */
const maxReportedErrors = 40;

/**
 * The most lines and list items that the parser is given, since its time and memory grow with them, and not with the
 * bytes. That is 16 for each of 1,000 nodes and 10,000 users.
 */
export const maxItems = 176_000;

/** In a file that is no YAML, each special character can be an error of its own, which costs more than an item. */
const limits = [
  [/[\n,[{]|[-?] /g, maxItems, 'lines and list items'],
  [/: /g, maxItems, 'keys'],
  [/[\]}]/g, maxItems / 4, 'closing brackets'],
  [/["']/g, maxItems, 'quotation marks'],
  [/[&*!\\]/g, maxItems / 4, 'anchors, aliases, tags and backslashes'],
] as const;

/** The longest line, which can hold 1,000 nodes as JSON. */
const maxLineLength = 1_000_000;

/** The most keys and list items in one line, for the same nodes. The parser is slowest on such lines. */
const maxItemsInLine = 40_000;

/**
 * Parses `text`; `file` is used in messages. `prepare` may modify the document before `check` validates its plain
 * value. A text that is refused is read again with plain line ends and spaces. Throws `file.too-large`.
 */
export function readYaml<Data>(
  text: string,
  file: string,
  check: (value: unknown) => Checked<Data>,
  prepare: (document: Document) => void = () => {},
): YamlFile<Data> {
  const written = readExactly(text, file, check, prepare);
  const repaired = written.kind === 'data' ? text : withYamlSpacing(text);
  return repaired === text ? written : readExactly(repaired, file, check, prepare);
}

function readExactly<Data>(
  text: string,
  file: string,
  check: (value: unknown) => Checked<Data>,
  prepare: (document: Document) => void,
): YamlFile<Data> {
  for (const [pattern, max, what] of limits) refuseMany(text, file, pattern, max, what);
  refuseLongLines(text, file, maxLineLength);
  for (const line of text.length > maxItemsInLine ? text.split('\n') : [])
    refuseMany(line, file, /: |,/g, maxItemsInLine, 'keys and list items in one line');
  const lines = new LineCounter();
  // The parser's duplicate key check is quadratic and takes seconds for thousands of nodes.
  const document = parseDocument(text, {
    uniqueKeys: false,
    logLevel: 'error',
    prettyErrors: false,
    lineCounter: lines,
  });
  const location = (offset: number): string => {
    const { line, col } = lines.linePos(offset);
    return `${file}:${line}:${col}`;
  };
  const [error] = document.errors;
  if (error !== undefined) {
    return {
      kind: 'syntax',
      message: `${location(error.pos[0])}: ${error.message}${noBreakSpaceNote(text, error.pos[0])}`,
    };
  }
  prepare(document);
  let value: unknown;
  try {
    value = plainValue(document);
  } catch (error) {
    if (error instanceof AliasError) return { kind: 'syntax', message: `${location(error.offset)}: ${error.message}` };
    throw error;
  }
  const duplicates = [...duplicateKeys(document.contents, [])];
  const result = duplicates.length > 0 ? { issues: duplicates } : check(value);
  if ('data' in result) return { kind: 'data', data: result.data, text };
  const errors: readonly LocatedIssue[] = result.issues;
  const shown = errors.slice(0, maxReportedErrors);
  const rest = errors.length > maxReportedErrors ? [`and ${errors.length - maxReportedErrors} more`] : [];
  const plain = ({ path, message }: LocatedIssue): string =>
    path.length === 0 ? message : `${path.join('.')}: ${message}`;
  const positioned = (each: LocatedIssue): string => {
    const offset = each.offset ?? offsetOf(document, each.path);
    return `${location(offset)}: ${plain(each)}${noBreakSpaceNote(text, offset)}`;
  };
  return {
    kind: 'invalid',
    message: [...shown.map(positioned), ...rest].join('\n'),
    withoutPositions: [...shown.map(plain), ...rest].join('\n'),
  };
}

interface LocatedIssue extends ValidationIssue {
  /** Overrides the position derived from `path`. */
  readonly offset?: number;
}

/** Reports duplicate keys, which YAML forbids and which would lose a value. */
function* duplicateKeys(node: unknown, path: readonly string[]): Iterable<LocatedIssue> {
  if (!isMap(node) && !isSeq(node)) return;
  const seen = new Set<string>();
  for (const [index, item] of node.items.entries()) {
    const name = isPair(item) ? keyText(item.key) : String(index);
    if (seen.has(name)) yield { path: [...path, name], message: 'duplicate key', ...offsetOfKey(item) };
    seen.add(name);
    const value = isPair(item) ? item.value : item;
    if (!isScalar(value)) yield* duplicateKeys(value, [...path, name]);
  }
}

function keyText(key: unknown): string {
  return String(isScalar(key) ? key.value : key);
}

function offsetOfKey(item: unknown): Pick<LocatedIssue, 'offset'> {
  const key = isPair(item) && isNode(item.key) ? item.key : undefined;
  return key?.range ? { offset: key.range[0] } : {};
}

/** Returns the position of the value at `path`, or of its nearest existing ancestor. */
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

/** Looks up a key as a string. The parser's `get` would treat the key 252 as a number. */
function child(node: unknown, key: string): unknown {
  if (isSeq(node)) return node.items[Number(key)];
  if (!isMap(node)) return undefined;
  const pair = node.items.find((item) => keyText(item.key) === key);
  return isNode(pair?.value) ? pair.value : pair?.key;
}
