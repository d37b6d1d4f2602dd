// Fast path for the one-line node entries that `farm add-node` writes to farm.yaml. With 1,000 nodes, it saves two
// thirds of the CPU time that `farm node list` takes with the package yaml alone.

/** The nodes of farm.yaml and their text offsets. */
export interface NodeLines {
  /** Each node's keys and values by its name, as a YAML parser would read them. */
  readonly nodes: ReadonlyMap<string, Readonly<Record<string, string | number | readonly string[]>>>;
  /** Start and end offsets of each node's line, excluding the newline. */
  readonly places: ReadonlyMap<string, { readonly start: number; readonly end: number }>;
  /** The text without the nodes: its `nodes:` is empty. */
  readonly rest: string;
  readonly indent: string;
  /** Position where the last node's line ends. */
  readonly end: number;
}

const heading = /^nodes:[ \t]*(?:#.*)?\r?$/gm;
/**
 * A one-line node entry. Names starting with a digit are left to the YAML parser, which may read them as numbers: 0x1f
 * is 31.
 */
const line = /^( +)(?!(?:true|false|null):)([a-z][a-z0-9-]*): \{ ([^{}#]*) \}[ \t]*(?: #.*)?\r?$/i;
const field =
  /^(id|mac|ip|profile|room|uuid|client_id|image|root|loader|boot|tags): (?:"([^"\\\p{Cc}]*)"|\[(.*)\]|(\S+))$/u;
/** Unquoted values that YAML parses as strings. */
const plainText = /^(?!(?:true|false|null)$)(?:[a-z][a-z0-9-]*|\d+\.\d+\.\d+\.\d+|[0-9a-f]{2}(?:[:-][0-9a-f]{2}){5})$/i;
/** A quoted list item without commas. */
const quotedText = /^"[^",\\\p{Cc}]*"$/u;
const plainNumber = /^[1-9]\d{0,8}$/;

/** Returns undefined if the section needs a full YAML parser. */
export function readNodeLines(text: string): NodeLines | undefined {
  const [head, second] = [...text.matchAll(heading)];
  // %YAML 1.1 parses values differently.
  if (head === undefined || second !== undefined || /^%/m.test(text)) return undefined;
  const nodes = new Map<string, Fields>();
  const places = new Map<string, { start: number; end: number }>();
  const start = head.index + head[0].length + 1;
  let indent: string | undefined;
  let end = start;
  let at = start;
  while (at < text.length) {
    const newline = text.indexOf('\n', at);
    const stop = newline < 0 ? text.length : newline;
    const content = text.slice(at, stop);
    if (/^[^\s#]/.test(content)) break;
    if (!/^\s*(?:#.*)?$/.test(content)) {
      const node = readLine(content);
      if (node === undefined || nodes.has(node.name)) return undefined;
      indent ??= node.indent;
      if (node.indent !== indent) return undefined;
      nodes.set(node.name, node.fields);
      end = content.endsWith('\r') ? stop - 1 : stop;
      places.set(node.name, { start: at, end });
    }
    at = stop + 1;
  }
  return indent === undefined
    ? undefined
    : { nodes, places, rest: `${text.slice(0, start)}${text.slice(at)}`, indent, end };
}

type Fields = Readonly<Record<string, string | number | readonly string[]>>;

function readLine(
  content: string,
): { readonly indent: string; readonly name: string; readonly fields: Fields } | undefined {
  const [, indent = '', name = '', inner] = line.exec(content) ?? [];
  if (inner === undefined || name === '') return undefined;
  const fields: Record<string, string | number | readonly string[]> = {};
  for (const part of inner.split(/, (?![^[\]]*\])/)) {
    const [, key, quoted, list, plain = ''] = field.exec(part) ?? [];
    if (key === undefined || Object.hasOwn(fields, key)) return undefined;
    if (quoted !== undefined) fields[key] = quoted;
    else if (list !== undefined) {
      const words = list.trim().split(', ');
      if (!words.every((word) => plainText.test(word) || quotedText.test(word))) return undefined;
      fields[key] = words.map((word) => word.replaceAll('"', ''));
    } else if (plainNumber.test(plain)) fields[key] = Number(plain);
    else if (plainText.test(plain)) fields[key] = plain;
    else return undefined;
  }
  return { indent, name, fields };
}
