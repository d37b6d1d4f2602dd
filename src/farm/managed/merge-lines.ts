// Merges the farm's current lines with those that a node has added to its copy of a file. Texts are byte strings. Pure.
import { createHash } from 'node:crypto';
import { isComment, type LineRule, type Verdict } from './line-rules.ts';

export interface NodeCopy {
  readonly text: string;
  /** The nanoseconds of the file's access time; see `copiedLength`. */
  readonly stamp: number;
}

export interface Merged {
  /** The farm's lines, followed by the node's. */
  readonly text: string;
  /** The node's lines that contradict the farm's, and are comments now. */
  readonly overridden: readonly string[];
  /** Keys that were taken out because they may have been revoked. */
  readonly unconfirmed: readonly string[];
}

const overriddenPrefix = '# overridden by farm: ';

/** `given` is the farm's current file, and `former` has the trimmed lines that the farm has ever had in it. */
export function mergeLines(rule: LineRule, copy: NodeCopy, given: string, former: ReadonlySet<string>): Merged {
  const length = copiedLength(copy);
  const current = trimmedLines(given);
  const ever = new Set([...former, ...current, ...trimmedLines(copy.text.slice(0, length))]);
  // Where it is known what was copied, a former line after it was added on purpose. That gives no access back, though.
  const farms = length > 0 && !rule.grantsAccess ? new Set(current) : ever;
  const rest = linesOf(copy.text.slice(length)).filter((line) => !farms.has(line.trim()));
  const isHeader = (line: string) => rule.header?.test(line) === true;
  const judge = rule.judge({ current, ever, isUnrecorded: length === 0 && rest.some(isHeader) });
  const judged = rest
    .filter((line) => !isHeader(line))
    .map((line) => ({ line, verdict: isComment(line) ? ({ kind: 'own' } as const) : judge(line) }));
  const linesWith = (kind: Verdict['kind']) =>
    judged.filter((one) => one.verdict.kind === kind).map(({ line }) => line);
  return {
    text: textOf([...linesOf(given), ...judged.flatMap(({ line, verdict }) => remains(line, verdict))]),
    overridden: linesWith('overridden'),
    unconfirmed: linesWith('unconfirmed'),
  };
}

function remains(line: string, verdict: Verdict): readonly string[] {
  if (verdict.kind !== 'overridden') return verdict.kind === 'own' ? [line] : [];
  return [`${overriddenPrefix}${line}`, ...(verdict.rest === undefined ? [] : [verdict.rest])];
}

/** Hashing each line of a longer text would hold up other nodes. */
const maxCopiedBytes = 1 << 20;

/**
 * Returns the length of the overlay's file that a copy began as, or 0 if it no longer begins with that. The times of
 * an overlay's file are a hash of its content (`contentTime` in graft.ts), and a copy keeps the access time through
 * writes, compactions and new images. This holds for the trees of all released versions.
 */
function copiedLength({ text, stamp }: NodeCopy): number {
  const hash = createHash('sha256');
  let length = 0;
  for (const [line] of text.slice(0, maxCopiedBytes).matchAll(/[^\n]*\n/g)) {
    length += line.length;
    if (hash.update(line, 'latin1').copy().digest().readUInt32BE(0) % 1_000_000_000 === stamp) return length;
  }
  return 0;
}

/** Returns a text of the same length, in which each line that `merged` lacks is a comment. */
export function withLinesDisabled(text: string, merged: string): string {
  const kept = new Set(trimmedLines(merged));
  return text
    .split('\n')
    .map((line) => (isComment(line) || kept.has(line.trim()) ? line : `#${line.slice(1)}`))
    .join('\n');
}

export function linesOf(text: string): readonly string[] {
  return text === '' ? [] : text.replace(/\n$/, '').split('\n');
}

export function trimmedLines(text: string): readonly string[] {
  return linesOf(text).map((line) => line.trim());
}

export function textOf(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join('');
}
