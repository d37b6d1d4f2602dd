// Records failed steps and munge rejections for `farm doctor`.

import { existsSync } from 'node:fs';
import * as z from 'zod/mini';
import { errorMessage, FarmError, WireError } from '../../base/errors.ts';
import { readState } from '../../base/files/read-input.ts';
import { replaceFile } from '../../base/files/replace-file.ts';
import { readJson } from '../../base/json/read.ts';
import { anyList, anyText, listOf, nonNegative, objectParser, optional, text } from '../../base/json/schemas.ts';
import type { Log } from '../../base/log.ts';

/** The most refusals that are remembered, so that forged messages cannot exhaust the memory. */
const maxRefusals = 1000;

const readFailure = objectParser(() => ({ step: text, error: anyText, hint: optional(text) }));
export type Failure = ReturnType<typeof readFailure>;

const readRefusal = objectParser(() => ({
  /** A node name, or `::` for any machine unknown to slurmctld. */
  from: text,
  why: z.enum(['key', 'clock']),
  /** Time of the last refusal, in milliseconds since the epoch. */
  at: nonNegative,
}));
export type Refusal = ReturnType<typeof readRefusal>;

const readProblems = objectParser(() => ({
  failures: anyList(readFailure.schema),
  refusals: listOf(maxRefusals, readRefusal.schema),
}));
export type RecordedProblems = ReturnType<typeof readProblems>;

/** A rejected slurmd retries every few seconds. */
export const refusalTtlMs = 600_000;

export class ProblemRecorder {
  private readonly path: string;
  private readonly log: Log;
  private readonly failures = new Map<string, Failure>();
  private readonly refusals = new Map<string, Refusal>();
  /** The reason for munge's last rejection. Its sender appears in a later line. */
  private why: Refusal['why'] | undefined;
  private saved = '';

  constructor(path: string, log: Log) {
    this.path = path;
    this.log = log;
  }

  /** Runs a step. On error, returns undefined, logs once and records the failure until the step succeeds. */
  async step<Result>(step: string, work: () => Result | Promise<Result>): Promise<Result | undefined> {
    try {
      const result = await work();
      this.failures.delete(step);
      return result;
    } catch (cause) {
      const error = errorMessage(cause);
      const hint = cause instanceof FarmError ? cause.hint : undefined;
      if (this.failures.get(step)?.error !== error) this.log('error', 'batch.failed', { step, error, hint });
      this.failures.set(step, { step, error, hint });
      return undefined;
    }
  }

  /** Drops the failure of a step that will not be repeated. */
  forget(step: string): void {
    this.failures.delete(step);
  }

  /** Looks for munge rejections in slurmctld's log. */
  scanLogLine(line: string, now: number): void {
    const [, refused] = /Munge decode failed: (Invalid|Expired|Rewound) credential/.exec(line) ?? [];
    if (refused !== undefined) this.why = refused === 'Invalid' ? 'key' : 'clock';
    const [, from] = /\[\[([\w.:-]+)\]:\d+\] auth_g_verify/.exec(line) ?? [];
    if (from === undefined || this.why === undefined) return;
    if (this.refusals.has(from) || this.refusals.size < maxRefusals)
      this.refusals.set(from, { from, why: this.why, at: now });
    this.why = undefined;
  }

  save(now: number): void {
    for (const { from, at } of this.refusals.values()) if (now - at > refusalTtlMs) this.refusals.delete(from);
    const recorded = JSON.stringify({
      failures: [...this.failures.values()],
      refusals: [...this.refusals.values()],
    } satisfies RecordedProblems);
    if (recorded !== this.saved) replaceFile(this.path, recorded);
    this.saved = recorded;
  }
}

/** Throws `batch.damaged`. */
export function readBatchProblems(path: string): RecordedProblems {
  if (!existsSync(path)) return { failures: [], refusals: [] };
  try {
    return readJson(readState(path), readProblems);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    throw new FarmError('batch.damaged', `${path} is damaged (${error.message})`, 'remove the file', error);
  }
}
