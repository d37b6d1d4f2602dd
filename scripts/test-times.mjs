// Timing report for `npm test`. As a Vitest reporter, appends a line per test file to $FARM_TEST_TIMES.
// scripts/test.mjs adds lines for other programs and prints the table.
import { appendFileSync, readFileSync } from 'node:fs';

/** @typedef {{ part: string, name: string, at: number, seconds?: number }} Line `at` is the time of the line in ms; a line without `seconds` tells of a beginning. */

/** How many of the slowest are printed. */
const maxRows = 30;

/** Appends one line to `file`. @param {string} file @param {Omit<Line, 'at'>} line */
export function note(file, line) {
  appendFileSync(file, `${JSON.stringify({ ...line, at: Date.now() })}\n`);
}

export default class TimesReporter {
  file = process.env['FARM_TEST_TIMES'] ?? '/dev/null';

  /** @param {import('vitest/node').TestModule} module */
  onTestModuleStart(module) {
    note(this.file, { part: module.project.name, name: module.relativeModuleId });
  }

  /** @param {import('vitest/node').TestModule} module */
  onTestModuleEnd(module) {
    const { environmentSetupDuration, prepareDuration, setupDuration, collectDuration, duration } = module.diagnostic();
    const seconds = (environmentSetupDuration + prepareDuration + setupDuration + collectDuration + duration) / 1000;
    note(this.file, { part: module.project.name, name: module.relativeModuleId, seconds });
  }
}

/** @param {string} file @returns {Line[]} */
export function readTimes(file) {
  return readFileSync(file, 'utf8')
    .split('\n')
    .flatMap((line) => (line === '' ? [] : [JSON.parse(line)]));
}

/**
 * Lists the slowest entries, then the total for each part. Unfinished entries are marked, and counted up to `now`.
 * @param {readonly Line[]} lines
 * @param {number} now
 */
export function timesTable(lines, now) {
  /** @type {Map<string, { part: string, name: string, seconds: number, from: number, to: number, hasEnded: boolean }>} */
  const found = new Map();
  for (const { part, name, at, seconds } of lines) {
    const begun = found.get(`${part} ${name}`)?.from;
    const from = begun ?? at - (seconds ?? 0) * 1000;
    const to = seconds === undefined ? now : at;
    found.set(`${part} ${name}`, {
      part,
      name,
      seconds: seconds ?? (now - at) / 1000,
      from,
      to,
      hasEnded: seconds !== undefined,
    });
  }
  const rows = [...found.values()].sort((a, b) => b.seconds - a.seconds);
  const parts = [...new Set([...found.values()].map(({ part }) => part))].map((part) => {
    const own = rows.filter((row) => row.part === part);
    const wall = (Math.max(...own.map(({ to }) => to)) - Math.min(...own.map(({ from }) => from))) / 1000;
    return `${cell(sum(own))}  ${cell(wall).padStart(8)}  ${part}, ${own.length} ${own.length === 1 ? 'file' : 'files'}`;
  });
  const slowest = rows
    .slice(0, maxRows)
    .map(
      ({ seconds, part, name, hasEnded }) => `${cell(seconds)}  ${part}  ${name}${hasEnded ? '' : ' (has not ended)'}`,
    );
  return ['', 'seconds  the slowest', ...slowest, '', 'seconds  by clock  part', ...parts, ''].join('\n');
}

const sum = (/** @type {readonly { seconds: number }[]} */ rows) =>
  rows.reduce((total, { seconds }) => total + seconds, 0);
const cell = (/** @type {number} */ seconds) => seconds.toFixed(1).padStart(7);
