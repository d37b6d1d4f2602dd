// Fast path for the one-line user entries that `farm user` writes to farm.yaml. A YAML parser needs seconds and
// hundreds of megabytes for a large school. Entries in any other form are left to it.

/** A one-line entry: `head`, the fields separated by commas, and `tail`. */
interface UserLine {
  readonly head: string;
  /** The YAML text of each value, by key. */
  readonly fields: Map<string, string>;
  readonly tail: string;
}

/** A one-line entry and its offsets in farm.yaml, excluding the newline. */
interface PlacedUserLine {
  readonly name: string;
  readonly start: number;
  readonly end: number;
}

const heading = /^users:[ \t]*(?:#.*)?\r?\n/gm;
/** A string without escapes, a number, a date, or words without YAML's punctuation. */
const scalar = String.raw`"[^"\\\p{Cc}\u2028\u2029]*"|[1-9]\d{0,9}|\d{4}-\d\d-\d\d|[\p{L}/][\p{L}\d_./-]*(?: [\p{L}\d_./-]+)*`;
const value = String.raw`${scalar}|\[(?:${scalar})(?:, (?:${scalar}))*\]`;
const key = '(?!(?:true|false|null):)[a-z][a-z_]*';
const entry = new RegExp(
  String.raw`^( +(?!(?:true|false|null):)([a-z][a-z0-9_.-]*): \{ )(${key}: (?:${value})(?:, ${key}: (?:${value}))*)( \}[ \t]*(?: #.*)?)$`,
  'u',
);
const field = new RegExp(`(${key}): (${value})(?:, |$)`, 'uy');
const scalars = new RegExp(scalar, 'gu');
const keywords: ReadonlyMap<string, boolean | null> = new Map(
  [true, false, null].flatMap((meaning) => {
    const word = String(meaning);
    return [word, word.toUpperCase(), word.charAt(0).toUpperCase() + word.slice(1)].map((each) => [each, meaning]);
  }),
);

/** Returns undefined if the line needs a YAML parser, if only to report a duplicate key. */
export function splitUserLine(line: string): UserLine | undefined {
  const [, head, , inner = '', tail = ''] = entry.exec(line) ?? [];
  if (head === undefined) return undefined;
  const fields = new Map<string, string>();
  field.lastIndex = 0;
  while (field.lastIndex < inner.length) {
    const [, name, text = ''] = field.exec(inner) ?? [];
    if (name === undefined || fields.has(name)) return undefined;
    fields.set(name, text);
  }
  return { head, fields, tail };
}

/** Returns the fields as a YAML parser would read them; undefined as for `splitUserLine`. */
export function userLineValues(line: string): Readonly<Record<string, unknown>> | undefined {
  const fields = splitUserLine(line)?.fields;
  if (fields === undefined) return undefined;
  const values: Record<string, unknown> = {};
  for (const [name, text] of fields)
    values[name] = text.startsWith('[') ? text.match(scalars)?.map(scalarValue) : scalarValue(text);
  return values;
}

function scalarValue(text: string): unknown {
  if (text.startsWith('"')) return text.slice(1, -1);
  if (keywords.has(text)) return keywords.get(text);
  return /^\d+$/.test(text) ? Number(text) : text;
}

/**
 * Calls `take` for each one-line user, and returns `text` with comments in their place. With `keepsOffsets`, those are
 * as long as the users' lines, so that a YAML parser reads the rest at the same offsets.
 */
export function takeUserLines(
  text: string,
  take: (line: PlacedUserLine) => void = () => {},
  keepsOffsets = true,
): string {
  const runs: { start: number; end: number }[] = [];
  for (const { start, end } of singleLineEntries(text)) {
    const name = entry.exec(text.slice(start, end))?.[2];
    if (name === undefined) continue;
    take({ name, start, end });
    // Adjacent lines become one, which is one token for the parser.
    const last = runs.at(-1);
    if (last !== undefined && start - last.end <= '\r\n'.length) last.end = end;
    else runs.push({ start, end });
  }
  const parts = runs.map(
    ({ start, end }, index) =>
      text.slice(runs[index - 1]?.end ?? 0, start) + '#'.padEnd(keepsOffsets ? end - start : 0),
  );
  return parts.join('') + text.slice(runs.at(-1)?.end ?? 0);
}

/** Finds the lines of `users:` that have the indentation of its entries, and are not continued. */
function singleLineEntries(text: string): readonly { readonly start: number; readonly end: number }[] {
  const [head, second] = [...text.matchAll(heading)];
  // %YAML 1.1 parses values differently.
  if (head === undefined || second !== undefined || /^%/m.test(text)) return [];
  const contentLine = /^( *)[^\s#].*/gm;
  contentLine.lastIndex = head.index + head[0].length;
  const found: { start: number; end: number }[] = [];
  let entryIndent: number | undefined;
  let wasEntry = false;
  for (let match = contentLine.exec(text); match?.[1]; match = contentLine.exec(text)) {
    const line = match[0];
    const { length: indent } = match[1];
    entryIndent ??= indent;
    // A block scalar would end at the comment.
    if (indent < entryIndent || /[:-] +[|>][\d+-]*\s*(?:#.*)?$/.test(line)) return [];
    if (indent === entryIndent) found.push({ start: match.index, end: match.index + line.length });
    else if (wasEntry) found.pop();
    wasEntry = indent === entryIndent;
  }
  return found;
}
