// Reads and writes the text of room.txt, a grid of node names that mirrors the room's layout. A line such as `[lab]`
// begins the grid of another room.

import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { FarmError } from '../base/errors.ts';
import { byteLines, isUtf8Line, unicodeText } from '../base/files/encodings.ts';
import { refuseMany } from '../base/files/read-input.ts';
import { printable } from '../base/printable.ts';
import { shellWord } from '../base/shell.ts';

export const planName = 'room.txt';
export const emptyCell = '.';
const maxBytes = 1024 * 1024;
/** The most lines and words, which is far more than the seats of the largest farm. */
const maxLines = 10_000;
const maxWords = 100_000;
/** The widest column, which is the longest name of a node. */
const maxWidth = 63;

export interface PlanLine {
  /** The row's cells (node names or dots); undefined for a comment-only line, or a heading. */
  readonly cells: string[] | undefined;
  /** For a heading, the whole line. */
  readonly comment: string;
  /** The name in a heading. */
  readonly room?: string;
}

/** Returns '' if the farm has no plan. Throws `FarmError` `plan.unreadable`, `file.too-large`. */
export function readPlanText(directory: string): string {
  const file = join(directory, planName);
  const stat = statSync(file, { throwIfNoEntry: false });
  if (stat === undefined) return '';
  if (!stat.isFile() || stat.size > maxBytes)
    throw new FarmError('plan.unreadable', `${planName} is not a file of at most ${maxBytes} bytes`, `remove ${file}`);
  const bytes = readFileSync(file);
  const text = unicodeText(bytes);
  if (text !== undefined) {
    refuseMany(text, planName, /\r\n?|\n/g, maxLines, 'lines');
    refuseMany(text, planName, /\S+/g, maxWords, 'names, dots and words');
    return text;
  }
  const lines = byteLines(bytes);
  const index = lines.findIndex((line) => !isUtf8Line(line));
  const shown = printable(lines[index] ?? '')
    .replace(/\P{ASCII}/gu, '?')
    .slice(0, 100);
  const [path, copy] = [file, `${file}.new`].map(shellWord);
  throw new FarmError(
    'plan.unreadable',
    `${planName} is not Unicode, so its encoding is ambiguous; line ${index + 1} is: ${shown}`,
    `save it as UTF-8, or convert it from its encoding: iconv -f windows-1252 -t utf-8 ${path} > ${copy} && mv ${copy} ${path}`,
  );
}

export function planLines(text: string): PlanLine[] {
  const lines = text.replace(/^\uFEFF/, '').split(/\r\n|\r|\n/);
  if (lines.at(-1) === '') lines.pop();
  return lines.map((line) => {
    const [, room] = /^\s*\[([a-z0-9-]+)\]\s*(?:#.*)?$/i.exec(line) ?? [];
    if (room !== undefined) return { cells: undefined, comment: line, room };
    const at = line.includes('#') ? line.indexOf('#') : line.length;
    const cells = line.slice(0, at).match(/\S+/g) ?? [];
    return { cells: cells.length === 0 && at < line.length ? undefined : [...cells], comment: line.slice(at) };
  });
}

/** `names` maps old names to new ones. Returns the same text if the plan has none of them. */
export function withNewNames(text: string, names: ReadonlyMap<string, string>): string {
  const lines = planLines(text);
  if (!lines.some(({ cells = [] }) => cells.some((name) => names.has(name)))) return text;
  return planText(
    lines.map(({ cells, comment }) => ({ cells: cells?.map((name) => names.get(name) ?? name), comment })),
  );
}

/** Aligns the columns and trims trailing empty cells and rows. */
export function planText(lines: PlanLine[]): string {
  const rows = lines.map(({ cells = [] }) => cells);
  for (const cells of rows) while (cells.at(-1) === emptyCell) cells.pop();
  while (lines.at(-1)?.cells?.length === 0 && lines.at(-1)?.comment === '') lines.pop();
  const width = rows.flat().reduce((widest, name) => Math.max(widest, name.length), 1);
  return lines.map((line) => `${lineText(line, Math.min(width, maxWidth))}\n`).join('');
}

function lineText({ cells, comment }: PlanLine, width: number): string {
  if (cells === undefined) return comment;
  const shown = cells.length === 0 ? [emptyCell] : cells;
  return [...shown.map((cell) => cell.padEnd(width)), comment].join('  ').trimEnd();
}
