// Formats the results as a Markdown table with a column for each side.
import { median, medianAndRange } from '../support/median.ts';
import type { Round } from './round.ts';

export interface SideResult {
  readonly name: string;
  readonly rounds: readonly Round[];
}

interface Row {
  readonly title: string;
  readonly of: (round: Round) => number;
  readonly decimals: number;
  /** Adds a row with the ratio to the peer. */
  readonly isCompared?: boolean;
}

/** Bytes are multiplied by `scale`, so that they stand for a full-sized lesson. */
function rowsFor(pcs: number, scale: number): readonly Row[] {
  const compared = (title: string, of: Row['of']): Row => ({ title, of, decimals: 1, isCompared: true });
  const percent = (title: string, of: Row['of']): Row => ({ title, of: (round) => 100 * of(round), decimals: 0 });
  const megabytesEach = (bytes: number): number => (bytes * scale) / pcs / 1e6;
  return [
    compared('from the server for each PC, MB', ({ lesson }) => megabytesEach(lesson.serverBytes)),
    { title: 'of that for Writer, MB', of: ({ writer }) => megabytesEach(writer.serverBytes), decimals: 1 },
    compared('until the last PC has read Writer, s', ({ writer }) => writer.seconds),
    compared('from the first power-on until then, s', ({ lesson }) => lesson.seconds),
    percent("this machine's CPUs busy, %", ({ lesson }) => lesson.cpuShare),
    percent('busy with the benchmark, %', ({ lesson }) => lesson.benchmarkShare),
    percent('CPUs busy during Writer, %', ({ writer }) => writer.cpuShare),
    percent('busy with the benchmark during Writer, %', ({ writer }) => writer.benchmarkShare),
    percent("simulator's share of one CPU during Writer, %", ({ writer }) => writer.simulatorShare),
  ];
}

export function table(results: readonly SideResult[], pcs: number, scale: number): string {
  const peer = results.find(({ name }) => name === 'peer');
  const lines = rowsFor(pcs, scale).flatMap(({ title, of, decimals, isCompared = false }) => {
    const values = [title, ...results.map(({ rounds }) => medianAndRange(rounds.map(of), decimals))];
    if (peer === undefined || !isCompared) return [values];
    const ratios = results.map(({ rounds }) => (median(rounds.map(of)) / median(peer.rounds.map(of))).toFixed(3));
    return [values, ['÷ peer', ...ratios]];
  });
  return markdownTable(
    results.map(({ name }) => name),
    lines,
  );
}

/** Each line has a title, and then a figure for each side. */
export function markdownTable(sides: readonly string[], lines: readonly (readonly string[])[]): string {
  const head = [
    ['', ...sides],
    ['---', ...sides.map(() => '---:')],
  ];
  return [...head, ...lines].map((cells) => `| ${cells.join(' | ')} |`).join('\n');
}

/** Describes one round in a line, to show progress. */
export function summary(round: Round, pcs: number, scale: number): string {
  return rowsFor(pcs, scale)
    .map(({ title, of, decimals }) => `${title}: ${of(round).toFixed(decimals)}`)
    .join('; ');
}
