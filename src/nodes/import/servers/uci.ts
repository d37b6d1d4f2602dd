// Parses OpenWrt's UCI configuration: a file of /etc/config, and the output of `uci export` and `uci show`. Errors quote
// no text, because other packages than dhcp have passwords.
import { invalid } from '../imported.ts';

export interface UciSection {
  readonly type: string;
  readonly line: number;
  /** An `option` has one value, and a `list` any number. */
  readonly values: Map<string, string[]>;
}

interface Statement {
  readonly line: number;
  readonly words: readonly string[];
}

/** A line of `uci show`: package, section, option and first value. Without an option, the value is the section's type. */
const shownPattern = /^([\w-]+)\.([^.=]+)(?:\.([\w-]+))?=(.*)$/s;

/** Returns the sections of the package `wanted`. A file that names no package is taken for that one. */
export function uciSections(text: string, source: string, wanted: string): readonly UciSection[] {
  const statements = statementsOf(text, source);
  const isShown = statements.some(({ words: [first = ''] }) => shownPattern.test(first));
  const isWritten = statements.some(({ words: [first] }) => first === 'config');
  if (isShown && !isWritten) return shownSections(statements, source, wanted);
  return writtenSections(statementsOfPackage(statements, wanted), source);
}

function shownSections(statements: readonly Statement[], source: string, wanted: string): readonly UciSection[] {
  const sections = new Map<string, UciSection>();
  for (const { line, words } of statements) {
    const [inPackage, name = '', option, first = ''] = shownPattern.exec(words[0] ?? '')?.slice(1) ?? [];
    if (inPackage === undefined) throw invalid(`${source}:${line}`, 'this is not a line of uci show');
    if (inPackage !== wanted) continue;
    // A part of the output, such as grep selects, may lack the line with the section's type.
    const type = option === undefined ? first : (/^@([\w-]+)/.exec(name)?.[1] ?? '');
    const section = sections.getOrInsertComputed(name, () => ({ type, line, values: new Map() }));
    if (option !== undefined) section.values.set(option, [first, ...words.slice(1)]);
  }
  return [...sections.values()];
}

function statementsOfPackage(statements: readonly Statement[], wanted: string): readonly Statement[] {
  let current: string | undefined = wanted;
  return statements.filter(({ words: [keyword, name] }) => {
    if (keyword === 'package') current = name;
    return keyword !== 'package' && current === wanted;
  });
}

function writtenSections(statements: readonly Statement[], source: string): readonly UciSection[] {
  const sections: UciSection[] = [];
  for (const { line, words } of statements) {
    const [keyword, key = '', value = '', ...surplus] = words;
    if (keyword === 'config') {
      sections.push({ type: key, line, values: new Map() });
      continue;
    }
    const section = sections.at(-1);
    if (section === undefined || (keyword !== 'option' && keyword !== 'list'))
      throw invalid(`${source}:${line}`, 'expected config, or an option or list below it');
    if (surplus.length > 0) throw invalid(`${source}:${line}`, 'a value with spaces needs quotes');
    const values = keyword === 'list' ? (section.values.get(key) ?? []) : [];
    values.push(value);
    section.values.set(key, values);
  }
  return sections;
}

/** Splits the text into words as a shell does. A quoted value may span lines. */
function statementsOf(text: string, source: string): readonly Statement[] {
  const statements: Statement[] = [];
  let words: string[] = [];
  let isInWord = false;
  let line = 1;
  let firstLine = 1;
  const tokens =
    /(?<blank>[^\S\n]+|\\\n|#[^\n]*)|(?<end>[\n;])|'(?<single>[^']*)'|"(?<double>[^"\\]*(?:\\.[^"\\]*){0,1000})"|\\?(?<bare>(?<=\\).|[^\s'"\\;#]+)|./gs;
  for (const match of `${text}\n`.matchAll(tokens)) {
    const { blank, end, single, double, bare } = match.groups ?? {};
    const part = single ?? double?.replace(/\\(.)/gs, '$1') ?? bare;
    if ((blank ?? end ?? part) === undefined) throw invalid(`${source}:${line}`, 'a quote is not closed');
    if (words.length === 0) firstLine = line;
    if (part !== undefined) words.push(isInWord ? `${words.pop()}${part}` : part);
    isInWord = part !== undefined;
    line += match[0].split('\n').length - 1;
    if (end === undefined || words.length === 0) continue;
    statements.push({ line: firstLine, words });
    words = [];
  }
  return statements;
}
