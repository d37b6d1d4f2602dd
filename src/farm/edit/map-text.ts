// Adds, changes and removes entries of a map in the text of farm.yaml, such as `nodes:`, and leaves everything else as it is.
import { type Document, isMap, isNode, isScalar, parseDocument } from 'yaml';

/** Returns `text` with `lines`, each a whole entry, behind the last entry of the map `key`. A missing map is added at the end. */
export function insertEntries(text: string, key: string, lines: readonly string[]): string {
  const newline = newlineOf(text);
  const block = (indent: string): string => linesBelow(text, indent, lines);
  const map = parseDocument(text, { uniqueKeys: false }).get(key, true);
  if (isMap(map) && map.range && map.items.length > 0) {
    const last = map.items.at(-1)?.value;
    const end = text.slice(0, isNode(last) && last.range ? last.range[1] : map.range[1]).trimEnd().length; // a map in lines of its own ends with a line break
    if (map.flow) return `${text.slice(0, end)}, ${lines.join(', ')}${text.slice(end)}`;
    const indent = map.range[0] - 1 - text.lastIndexOf('\n', map.range[0] - 1);
    const at = lineEnd(text, end);
    return `${text.slice(0, at)}${block(' '.repeat(indent))}${text.slice(at)}`;
  }
  if (isNode(map) && map.range) {
    const [start, end] = map.range;
    const at = lineEnd(text, end);
    // An empty map has no value to replace, and the blank before a comment has to stay.
    const before = start === end ? text.slice(0, start) : text.slice(0, start).trimEnd();
    return `${before}${text.slice(end, at)}${block('  ')}${text.slice(at)}`;
  }
  return `${text.replace(/\r?\n?$/, newline)}${newline}${key}:${block('  ')}${newline}`;
}

/** Returns `lines`, each behind a line break of the kind that `text` has. */
export function linesBelow(text: string, indent: string, lines: readonly string[]): string {
  const newline = newlineOf(text);
  return lines.map((line) => `${newline}${indent}${line}`).join('');
}

function newlineOf(text: string): string {
  return text.includes('\r\n') ? '\r\n' : '\n';
}

/** The part of the text that an entry's lines take: from the indentation of the first line to the end of the last, without its line break. */
export interface Place {
  readonly start: number;
  readonly end: number;
}

/** Returns the places of the entries of the map `name`; undefined if they stand in braces, and so have no lines of their own. */
export function entryPlaces(text: string, name: string): ReadonlyMap<string, Place> | undefined {
  const map = parseDocument(text, { uniqueKeys: false }).get(name, true);
  if (!isMap(map)) return new Map();
  if (map.flow === true && map.items.length > 0) return undefined;
  return new Map(
    map.items.map(({ key, value }): [string, Place] => {
      const first = isNode(key) && key.range ? key.range[0] : 0;
      // A map in lines of its own ends behind its line break, and may have comments of the next entry behind that.
      const last = isNode(value) && value.range ? text.slice(0, value.range[1]).trimEnd().length : first;
      return [String(isScalar(key) ? key.value : key), { start: text.lastIndexOf('\n', first) + 1, end: lineEnd(text, last) }];
    }),
  );
}

/** Replaces the lines of each entry by the result of `edit`, or removes them if that is undefined. */
export function editEntries(
  text: string,
  entries: readonly (Place & { readonly name: string })[],
  edit: (block: string, name: string) => string | undefined,
): string {
  let done = '';
  let at = 0;
  for (const { name, start, end } of [...entries].sort((a, b) => a.start - b.start)) {
    done += text.slice(at, start);
    const block = edit(text.slice(start, end), name);
    at = end;
    if (block !== undefined) done += block;
    else if (text.startsWith('\r\n', at)) at += 2;
    else if (text.startsWith('\n', at)) at += 1;
  }
  return done + text.slice(at);
}

/** Returns the key of a document with one key. A node that is called 7 has a number there if the name stands without quotes. */
export function keyOf({ contents }: Document): unknown {
  const key = isMap(contents) ? contents.items[0]?.key : undefined;
  return isScalar(key) ? key.value : undefined;
}

function lineEnd(text: string, from: number): number {
  const newline = text.indexOf('\n', from);
  if (newline < 0) return text.length;
  return text[newline - 1] === '\r' ? newline - 1 : newline;
}

/** Returns the lines of one entry after `change`, with their comments and their indentation. */
export function rewritten(block: string, change: (document: Document) => void): string {
  const indent = /^ */.exec(block)?.[0] ?? '';
  const document = parseDocument(block);
  change(document);
  const newline = block.includes('\r\n') ? '\r\n' : '\n';
  return document
    .toString({ lineWidth: 0, flowCollectionPadding: true, verifyAliasOrder: false }) // an alias's anchor may stand at another entry
    .trimEnd()
    .split('\n')
    .map((line) => (line === '' ? line : indent + line))
    .join(newline)
    .replace(/\\udc([89a-f][0-9a-f])/g, (escaped, byte: string) =>
      // The YAML library writes a byte that is no UTF-8 as an escape if it stands in double quotes: see keptText.
      /\p{Surrogate}/u.test(block) ? String.fromCharCode(0xdc00 + Number.parseInt(byte, 16)) : escaped,
    );
}
