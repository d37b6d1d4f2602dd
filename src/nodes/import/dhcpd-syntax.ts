// Splits an ISC dhcpd.conf(5) or dhcpd.leases(5) into statements, and finds their values.
import { parseClientId } from '../../config/identifiers.ts';
import { invalid, paddedHex } from './imported.ts';

export interface Token {
  readonly text: string;
  readonly line: number;
  readonly isString: boolean;
}

/** A statement: its words, and the statements in its braces. */
export interface Statement {
  readonly words: readonly Token[];
  readonly inner: readonly Statement[] | undefined;
}

const maxDepth = 32;

/** Throws `import.invalid` at the line where dhcpd would also fail. */
export function dhcpdStatements(text: string, source: string): readonly Statement[] {
  return new Reader(tokens(text, source), source).statements(0);
}

function tokens(text: string, source: string): readonly Token[] {
  const found: Token[] = [];
  let line = 1;
  for (const [part] of text.matchAll(/\n|#[^\n]*|[^\S\n]+|"(?:[^"\\\n]|\\.)*"|[{};,]|[^\s{};,"#]+|"/g)) {
    if (part === '\n') line++;
    else if (part === '"') throw invalid(`${source}:${line}`, 'a quote is not closed');
    else if (part.startsWith('"')) found.push({ text: part.slice(1, -1), line, isString: true });
    else if (!part.startsWith('#') && part.trim() !== '') found.push({ text: part, line, isString: false });
  }
  return found;
}

class Reader {
  private readonly all: readonly Token[];
  private readonly source: string;
  private at = 0;

  constructor(all: readonly Token[], source: string) {
    this.all = all;
    this.source = source;
  }

  /** Reads statements up to the closing brace, or to the end of the file at depth 0. */
  statements(depth: number): readonly Statement[] {
    const list: Statement[] = [];
    let words: Token[] = [];
    for (let token = this.all[this.at]; token !== undefined; token = this.all[this.at]) {
      this.at++;
      if (token.isString || !'{};'.includes(token.text)) words.push(token);
      else if (token.text === ';') {
        list.push({ words, inner: undefined });
        words = [];
      } else if (token.text === '{') {
        if (depth === maxDepth) throw invalid(`${this.source}:${token.line}`, 'braces are nested too deeply');
        list.push({ words, inner: this.statements(depth + 1) });
        words = [];
      } else {
        this.checkEnd(token, words, depth);
        return list;
      }
    }
    if (depth > 0 || words.length > 0)
      throw invalid(
        `${this.source}:${this.all.at(-1)?.line ?? 1}`,
        depth > 0 ? 'a { is not closed' : 'the last statement has no ;',
      );
    return list;
  }

  /** Rejects an unmatched closing brace or unterminated statement, as dhcpd does. */
  private checkEnd(brace: Token, words: readonly Token[], depth: number): void {
    if (depth === 0) throw invalid(`${this.source}:${brace.line}`, 'a } has no matching {');
    const last = words.at(-1);
    if (last !== undefined)
      throw invalid(`${this.source}:${last.line}`, `a ; is missing after ${words.map(({ text }) => text).join(' ')}`);
  }
}

/** dhcpd keywords are case-insensitive. */
export function keywordOf(token: Token | undefined): string {
  return token === undefined || token.isString ? '' : token.text.toLowerCase();
}

/** Returns the rest of the first statement beginning with `start`. */
export function tokensAfter(statements: Statement['inner'], ...start: readonly string[]): readonly Token[] | undefined {
  const found = statements?.find(({ words }) => start.every((word, index) => keywordOf(words[index]) === word));
  return found?.words.slice(start.length).filter(({ text }) => text !== ',' && text !== '=');
}

export function hardwareOf({ inner }: Statement): string | undefined {
  return tokensAfter(inner, 'hardware', 'ethernet')?.[0]?.text;
}

/** Reads a client id: hex digits with colons, or a text. */
export function clientIdOf(token: Token | undefined): Buffer | undefined {
  if (token === undefined) return undefined;
  return parseClientId(token.isString ? unescaped(token.text).toString('hex') : paddedHex(token.text));
}

/** Returns the bytes of a text with octal escapes. */
export function unescaped(text: string): Buffer {
  const plain = text.replace(
    /\\([0-7]{1,3})|\\(["\\])/g,
    (_all, octal: string, sign?: string) => sign ?? String.fromCharCode(Number.parseInt(octal, 8)),
  );
  return Buffer.from(plain, 'latin1');
}
