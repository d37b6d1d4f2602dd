// Edits nodes in the text of farm.yaml, preserving everything else exactly.
import { type Document, isMap, isNode, isScalar, parse, parseDocument, Scalar, visit } from 'yaml';
import type { Ipv4, Mac } from '../../base/addresses.ts';
import { FarmError } from '../../base/errors.ts';
import { AliasError, keepSpelling, plainValue } from '../../base/yaml/value.ts';
import { macsOf, type NodeIdentity, type RelayPort } from '../farm.ts';
import { bytesText, clientIdText } from '../identifiers.ts';
import { readNodeLines } from '../node-lines.ts';
import { keepVarsSpelling } from '../vars.ts';
import { type EntrySpan, editEntries, entrySpans, insertEntries, keyOf, linesBelow, rewriteEntry } from './map-text.ts';

/** A new node's farm.yaml entry. */
export interface NodeEntry extends NodeIdentity {
  readonly name: string;
  readonly id: number;
  readonly address: Ipv4;
  readonly profile: string | undefined;
  readonly tags?: readonly string[] | undefined;
}

/** Appends `entries`, one per line, to the nodes of a valid farm.yaml. */
export function insertNodes(text: string, entries: readonly NodeEntry[]): string {
  if (entries.length === 0) return text;
  const lines = entries.map(entryText);
  const quick = readNodeLines(text);
  if (quick === undefined) return insertEntries(text, 'nodes', lines);
  return `${text.slice(0, quick.end)}${linesBelow(text, quick.indent, lines)}${text.slice(quick.end)}`;
}

function entryText({ name, id, clientId, uuid, relayPort, address, profile, tags = [], ...nics }: NodeEntry): string {
  // Quotes are required: YAML 1.1 reads colon-separated digits as base 60, and a GUID of digits with one `e` as a
  // float.
  const port = Object.entries(relayPort ?? {}).map(
    ([key, value]) => `${key}: ${Buffer.isBuffer(value) ? JSON.stringify(bytesText(value)) : value}`,
  );
  const fields = [
    `id: ${id}`,
    ...(nics.mac === undefined ? [] : [`mac: ${macsText(macsOf(nics))}`]),
    ...(clientId === undefined ? [] : [`client_id: ${JSON.stringify(clientIdText(clientId))}`]),
    ...(uuid === undefined ? [] : [`uuid: "${uuid}"`]),
    ...(port.length === 0 ? [] : [`relay_port: { ${port.join(', ')} }`]),
    `ip: ${address}`,
    ...(profile === undefined ? [] : [`profile: ${JSON.stringify(profile)}`]),
    ...(tags.length === 0 ? [] : [`tags: [${tags.map(yamlScalarText).join(', ')}]`]),
  ];
  return `${yamlScalarText(name)}: { ${fields.join(', ')} }`;
}

/** Returns a port as the value of `relay_port`. */
export function relayPortValue(port: RelayPort): NodeChange {
  return Object.fromEntries(
    Object.entries(port).map(([key, value]) => [key, Buffer.isBuffer(value) ? bytesText(value) : value]),
  );
}

function macsText(macs: readonly Mac[]): string {
  const quoted = macs.map((mac) => `"${mac}"`).join(', ');
  return macs.length === 1 ? quoted : `[${quoted}]`;
}

/** Formats a name or tag, quoting it if YAML would read it as a number, date, boolean or null. */
export function yamlScalarText(word: string): string {
  return isPlainText(word) ? word : JSON.stringify(word);
}

/**
 * Returns true if the unquoted word is a string in both YAML 1.2 and 1.1, which has more number formats (1_000, 12:30).
 */
function isPlainText(word: string): boolean {
  return (
    /^(?!(?:[yn]|yes|no|on|off|true|false|null)$)[a-z][\w.-]*$/i.test(word) ||
    (['1.1', '1.2'] as const).every((version) => parse(word, { version, logLevel: 'silent' }) === word)
  );
}

/** New values of a node by their keys in farm.yaml, or by paths such as `vars.room`; `undefined` removes the key. */
export type NodeChange = Readonly<Record<string, unknown>>;

/** Applies `changes` to a valid farm.yaml, preserving all comments. */
export function changeNodes(text: string, changes: ReadonlyMap<string, NodeChange>): string {
  return edited(text, [...changes.keys()], (block, name) => {
    const change = changes.get(name) ?? {};
    return rewriteEntry(block, (document) => {
      const own = keyOf(document) ?? name;
      for (const [key, value] of Object.entries(change)) {
        const path = [own, ...key.split('.')];
        requireMaps(document, path);
        if (value !== undefined) document.setIn(path, nodeOf(document, key, document.getIn(path, true), value));
        else if (document.hasIn(path)) document.deleteIn(path);
      }
    });
  });
}

export interface ValueChange {
  readonly path: readonly string[];
  readonly before: unknown;
  readonly after: unknown;
}

/** Returns the innermost values that `after` adds or replaces. Unchanged parts must be the same objects. */
export function valueChanges(before: unknown, after: unknown, path: readonly string[] = []): readonly ValueChange[] {
  if (before === after) return [];
  if (typeof before !== 'object' || Array.isArray(before)) return [{ path, before, after }];
  return Object.entries(Object(after)).flatMap(([key, value]) =>
    valueChanges(Object(before)[key], value, [...path, key]),
  );
}

/** Writes what each entry has gained or changed. An alias becomes a copy; throws `node.value` for an anchor. */
export function updateNodes(
  text: string,
  entries: ReadonlyMap<string, { readonly original: NodeChange; readonly written: NodeChange }>,
): string {
  const update = (document: Document, path: readonly unknown[], before: unknown, after: unknown): void => {
    if (before === after) return;
    const present = document.getIn(path, true);
    if (isNode(present) && present.anchor !== undefined)
      throw new FarmError('node.value', `${path.join('.')} is shared as &${present.anchor}`, 'move it to a profile');
    if (!isMap(present)) document.setIn(path, nodeOf(document, '', present, after));
    else
      for (const [key, value] of Object.entries(Object(after)))
        update(document, [...path, key], Object(before)[key], value);
  };
  return edited(text, [...entries.keys()], (block, name) => {
    const { original, written } = entries.get(name) ?? {};
    return rewriteEntry(block, (document) => update(document, [keyOf(document) ?? name], original, written));
  });
}

/** Rejects a key path that passes through a scalar, a list or an alias (which other nodes share). */
function requireMaps(document: Document, path: readonly unknown[]): void {
  for (let length = 2; length < path.length; length++) {
    const above = document.getIn(path.slice(0, length), true);
    if (above === undefined || isMap(above)) continue;
    const key = path.slice(1, length).join('.');
    throw new FarmError(
      'node.value',
      `${key} of ${path[0]} is not a map of names and values`,
      `set it as a whole: '${key}={ name: value }'`,
    );
  }
}

/**
 * Keys whose values need quotes: bare digits are a number to YAML, and digits with colons are a number in base 60 to
 * YAML 1.1.
 */
const quotedKeys: ReadonlySet<string> = new Set(['mac', 'client_id', 'uuid']);

function nodeOf(document: Document, key: string, present: unknown, value: unknown): unknown {
  if (typeof value === 'object') {
    const made = document.createNode(value, { flow: true });
    visit(made, { Scalar: (_position, scalar) => quoteIfNeeded(scalar, quotedKeys.has(key)) });
    return made;
  }
  const scalar = new Scalar(value);
  quoteIfNeeded(scalar, quotedKeys.has(key));
  if (!isScalar(present)) return scalar;
  if (present.type === 'PLAIN' && scalar.type !== undefined) present.type = scalar.type;
  return value; // preserves existing quotes and comment
}

function quoteIfNeeded(scalar: Scalar, always: boolean): void {
  if (always) scalar.type = 'QUOTE_DOUBLE';
  // The YAML library already quotes spaces and special characters.
  if (typeof scalar.value === 'string' && /^[\w.:+-]+$/.test(scalar.value) && !isPlainText(scalar.value))
    scalar.type = 'QUOTE_DOUBLE';
}

/** Renames nodes in `text`. `names` maps old names to new. */
export function renameNodes(text: string, names: ReadonlyMap<string, string>): string {
  return edited(text, [...names.keys()], (block, name) => {
    const wanted = names.get(name) ?? name;
    // Match by position: node 16 may be spelled 0x10.
    return block.replace(
      /^(\s*)(?:(["'])[^"']*\2|[^\s:"']+)(?=\s*:)/,
      (_all, before: string, quote: string | undefined) =>
        quote === undefined ? `${before}${yamlScalarText(wanted)}` : `${before}${quote}${wanted}${quote}`,
    );
  });
}

/** Removes the named nodes from `text`, preserving full-line comments. */
export function removeNodes(text: string, names: readonly string[]): string {
  return edited(text, names, () => undefined);
}

/** Replaces the lines of each node by the result of `edit`, or removes them if that is undefined. */
function edited(
  text: string,
  names: readonly string[],
  edit: (block: string, name: string) => string | undefined,
): string {
  if (names.length === 0) return text;
  const places = placesOf(text);
  const found = names.map((name) => {
    const place = places.get(name);
    if (place === undefined)
      throw new FarmError('nodes.missing', `farm.yaml has no node ${name}`, 'farm node list shows the nodes');
    return { name, ...place };
  });
  return editEntries(text, found, edit);
}

function placesOf(text: string): ReadonlyMap<string, EntrySpan> {
  const quick = readNodeLines(text);
  if (quick !== undefined) return quick.places;
  const places = entrySpans(text, 'nodes');
  if (places === undefined) {
    throw new FarmError(
      'nodes.flow',
      'the nodes of farm.yaml are written in braces, all in one value',
      'write them in lines of their own: nodes:, and below it n1: { ... }',
    );
  }
  return places;
}

/** Keys whose values are always strings or string lists, even 007 or 1e3. */
const textKeys: ReadonlySet<string> = new Set(['image', 'profile', 'room', 'tags', 'kernel_args', 'relay_port']);

/** Keys whose values mix strings and numbers, such as a password and a port. */
const wordKeys: ReadonlySet<string> = new Set(['options', 'power', 'vars']);

/**
 * Parses a command-line `key=` value as YAML: `[a, b]` is a list, and 7 a number unless text is expected. Throws
 * `usage`.
 */
export function valueFromText(key: string, text: string): unknown {
  if (key === 'mac' && /[,[]/.test(text))
    return text
      .replace(/^\s*\[(.*)\]\s*$/, '$1')
      .split(',')
      .map((mac) => mac.trim().replace(/^"(.*)"$/, '$1'));
  if (quotedKeys.has(key)) return text;
  const document = parseDocument(text);
  const [error] = document.errors;
  if (error !== undefined) throw noValue(text);
  if (wordKeys.has(key)) keepSpelling(document);
  if (textKeys.has(key)) {
    visit(document, {
      Scalar: (position, scalar) => {
        if (position !== 'key' && typeof scalar.value !== 'string' && scalar.source) scalar.value = scalar.source;
      },
    });
  }
  try {
    return plainValue(document);
  } catch (error) {
    throw error instanceof AliasError ? noValue(text) : error;
  }
}

function noValue(text: string): FarmError {
  return new FarmError('usage', `${text} is not a valid YAML value`, 'quote it as in farm.yaml, e.g. tags=[a, b]');
}

/** Returns the raw node entries of a valid farm.yaml, by name. */
export function nodesAsWritten(text: string): Readonly<Record<string, unknown>> {
  const quick = readNodeLines(text);
  if (quick !== undefined) return Object.fromEntries(quick.nodes);
  const document = parseDocument(text, { uniqueKeys: false });
  keepVarsSpelling(document);
  const data = plainValue(document);
  return Object(Object(data).nodes);
}
