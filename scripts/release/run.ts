// Runs the checks that have yet to pass, one at a time, and prints the table.
import { spawnSync } from 'node:child_process';
import { mkdirSync, openSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { keepLabLogs, type Run, runCheck, startSweeper } from './attempt.ts';
import type { Check } from './plan.ts';
import { type Baseline, hasPassed, latestAttempt, readAttempts, resultsTable, writeAttempts } from './results.ts';
import { commitsSince, currentSource, isSameSource } from './source.ts';

export interface ReleaseOptions {
  readonly top: string;
  readonly checks: readonly Check[];
  /** Installs and builds what these checks need. */
  readonly prepare: (checks: readonly Check[]) => void;
  readonly again?: boolean;
  readonly table?: boolean;
  readonly since?: string | undefined;
}

const place = '.farm/release';

/** Returns the exit status. */
export async function testRelease(options: ReleaseOptions): Promise<number> {
  const stop = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => stop.abort());
  if (!options.table) await runPending(options, stop.signal);
  const attempts = readAttempts(join(options.top, place));
  const baseline = baselineOf(options);
  const names = options.checks.map(({ name }) => name);
  const passed = names.filter((name) => hasPassed(latestAttempt(attempts, name), baseline));
  const where = options.since === undefined ? 'on the current source' : `since ${options.since}`;
  console.log(`\n${resultsTable(names, attempts, baseline.current)}\n`);
  console.log(`${passed.length} of ${names.length} have passed ${where}.`);
  if (stop.signal.aborted) return 2;
  return passed.length === names.length ? 0 : 1;
}

function baselineOf({ top, since }: ReleaseOptions): Baseline {
  return { current: currentSource(top), accepted: since === undefined ? [] : commitsSince(top, since) };
}

async function runPending(options: ReleaseOptions, signal: AbortSignal): Promise<void> {
  const { top, prepare } = options;
  const run = { top, lock: takeLock(join(top, place)), signal };
  await startSweeper(run)(); // the last run may have been killed together with its sweeper
  const pending = pendingChecks(options);
  prepare(pending);
  for (const [index, check] of pending.entries()) {
    if (signal.aborted) return;
    prepare([]); // the source may have changed since the last build
    console.log(`[${index + 1}/${pending.length}] ${check.name}`);
    await runAndRecord(run, check);
  }
}

/** Those without a result come first, so that a run that is often stopped still reaches every file. */
function pendingChecks(options: ReleaseOptions): readonly Check[] {
  const attempts = readAttempts(join(options.top, place));
  const baseline = baselineOf(options);
  const rank = ({ name }: Check): number =>
    ['unfinished', 'failed', 'passed'].indexOf(latestAttempt(attempts, name)?.result ?? 'unfinished');
  return options.checks
    .filter(({ name }) => options.again || !hasPassed(latestAttempt(attempts, name), baseline))
    .sort((one, other) => rank(one) - rank(other));
}

async function runAndRecord(run: Run, check: Check): Promise<void> {
  const { top, signal } = run;
  const { name } = check;
  const earlier = readAttempts(join(top, place));
  const logs = join(place, `${earlier.length + 1}-${name.replace(/^test\/|\.test\.ts/g, '').replace(/\W/g, '-')}`);
  mkdirSync(join(top, logs), { recursive: true });
  const begunMs = statSync(join(top, logs)).mtimeMs;
  const before = currentSource(top);
  writeAttempts(join(top, place), [...earlier, { name, source: before, result: 'unfinished', logs }]);
  console.log(`  ${logs}/output.log`);

  const isPassed = await runCheck(run, check, join(top, logs));
  const failure = signal.aborted ? 'unfinished' : 'failed';
  const result = isPassed ? 'passed' : failure;
  const minutes = (Date.now() - begunMs) / 60_000;
  const source = isSameSource(before, currentSource(top)) ? before : { ...before, changes: 'made during the test' };
  writeAttempts(join(top, place), [...earlier, { name, source, result, minutes, logs }]);
  if (!isPassed) keepLabLogs(top, begunMs, join(top, logs));
  console.log(`  ${result} after ${minutes.toFixed(1)} minutes`);
}

/** The lock belongs to the open file (flock(2)), so neither a kill nor a power cut leaves it behind. */
function takeLock(directory: string): number {
  mkdirSync(directory, { recursive: true });
  const lock = openSync(join(directory, 'lock'), 'w');
  const { status, error } = spawnSync('flock', ['--nonblock', '3'], { stdio: ['ignore', 'ignore', 'inherit', lock] });
  if (error) throw error;
  if (status !== 0) throw new Error(`Another run uses ${directory}. Wait for it, or see its progress with --table.`);
  return lock;
}
