// Stores every attempt at a check, and makes the table of the latest ones.
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isSameSource, type Source } from './source.ts';

export interface Attempt {
  readonly name: string;
  readonly source: Source;
  /** An attempt is stored as unfinished before it begins, so that a crash leaves it so. */
  readonly result: 'passed' | 'failed' | 'unfinished';
  readonly minutes?: number;
  /** The directory of its logs, from the top of the checkout. */
  readonly logs: string;
}

/** A pass counts on the current source, and on a clean tree of one of the `accepted` commits. */
export interface Baseline {
  readonly current: Source;
  readonly accepted: readonly string[];
}

export function readAttempts(directory: string): readonly Attempt[] {
  const file = join(directory, 'results.json');
  if (!existsSync(file)) return [];
  const text = readFileSync(file, 'utf8');
  try {
    return JSON.parse(text);
  } catch (cause) {
    throw new Error(`${file} is damaged (${cause}). Repair it, or delete it to run all tests again.`, { cause });
  }
}

export function writeAttempts(directory: string, attempts: readonly Attempt[]): void {
  const file = join(directory, 'results.json');
  writeFileSync(`${file}.new`, JSON.stringify(attempts, undefined, 2), { flush: true });
  renameSync(`${file}.new`, file);
}

export function latestAttempt(attempts: readonly Attempt[], name: string): Attempt | undefined {
  return attempts.findLast((attempt) => attempt.name === name);
}

export function hasPassed(attempt: Attempt | undefined, { current, accepted }: Baseline): boolean {
  if (attempt?.result !== 'passed') return false;
  const { source } = attempt;
  return isSameSource(source, current) || (source.changes === undefined && accepted.includes(source.commit));
}

export function resultsTable(names: readonly string[], attempts: readonly Attempt[], current: Source): string {
  const header = ['file', 'commit', 'result', 'minutes', ''];
  const rows = [header, ...names.map((name) => rowOf(name, attempts, current))];
  const widths = header.map((_, column) => Math.max(...rows.map((row) => row[column]?.length ?? 0)));
  const lines = rows.map((row) => row.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join('  '));
  return lines.map((line) => line.trimEnd()).join('\n');
}

function rowOf(name: string, attempts: readonly Attempt[], current: Source): readonly string[] {
  const latest = latestAttempt(attempts, name);
  if (latest === undefined) return [name, '-', 'not run', '-'];
  const { source, result, minutes, logs } = latest;
  const dirty = source.changes === undefined ? '' : '-dirty';
  const old = isSameSource(source, current) ? '' : ' (old)';
  const row = [name, `${source.commit.slice(0, 8)}${dirty}${old}`, result, minutes?.toFixed(1) ?? '-'];
  if (result !== 'passed') return [...row, logs];
  const failure = attempts.findLast(
    (other) => other.name === name && other.result === 'failed' && isSameSource(other.source, source),
  );
  return failure === undefined ? row : [...row, `the same source also failed: ${failure.logs}`];
}
