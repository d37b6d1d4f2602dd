// Notes what goes wrong in the running queue, for `farm doctor`: steps that fail, and machines whose messages munge refuses.
import { existsSync, readFileSync } from 'node:fs';
import { FarmError, sentence, WireError } from '../base/errors.ts';
import { amount, fields, list, oneOf, perhaps, readJson, text } from '../base/fields.ts';
import type { Log } from '../base/log.ts';
import { replaceFile } from '../farm/edit/edit-config.ts';

export interface Failure {
  readonly step: string;
  readonly error: string;
  readonly hint: string | undefined;
}

export interface Refusal {
  /** The name of a node; `::` for every machine that slurmctld has no name for. */
  readonly from: string;
  readonly why: 'key' | 'clock';
  /** Time of the last refusal, in milliseconds since the epoch. */
  readonly at: number;
}

export interface Noted {
  readonly failures: readonly Failure[];
  readonly refusals: readonly Refusal[];
}

/** Machines that are remembered: forged messages must not fill the memory. */
const refusalsMax = 1000;
/** Milliseconds for which a refusal counts. A refused slurmd tries again every few seconds. */
export const refusalLife = 600_000;

export class Troubles {
  private readonly path: string;
  private readonly log: Log;
  private readonly failures = new Map<string, Failure>();
  private readonly refusals = new Map<string, Refusal>();
  /** The reason of munge's last refusal, whose sender a later line names. */
  private why: Refusal['why'] | undefined;
  private saved = '';

  constructor(path: string, log: Log) {
    this.path = path;
    this.log = log;
  }

  /** Does one step of the queue's work. An error is noted until the step succeeds, and logged once; the result is undefined then. */
  async step<Result>(step: string, work: () => Result | Promise<Result>): Promise<Result | undefined> {
    try {
      const result = await work();
      this.failures.delete(step);
      return result;
    } catch (cause) {
      const [error, hint] = [sentence(cause), cause instanceof FarmError ? cause.hint : undefined];
      if (this.failures.get(step)?.error !== error) this.log('error', 'batch.failed', { step, error, hint });
      this.failures.set(step, { step, error, hint });
      return undefined;
    }
  }

  /** Reads one line of slurmctld's log. */
  hear(line: string, now: number): void {
    const [, refused] = /Munge decode failed: (Invalid|Expired|Rewound) credential/.exec(line) ?? [];
    if (refused !== undefined) this.why = refused === 'Invalid' ? 'key' : 'clock';
    const [, from] = /\[\[([\w.:-]+)\]:\d+\] auth_g_verify/.exec(line) ?? [];
    if (from === undefined || this.why === undefined) return;
    if (this.refusals.has(from) || this.refusals.size < refusalsMax) this.refusals.set(from, { from, why: this.why, at: now });
    this.why = undefined;
  }

  save(now: number): void {
    for (const { from, at } of this.refusals.values()) if (now - at > refusalLife) this.refusals.delete(from);
    const noted = JSON.stringify({ failures: [...this.failures.values()], refusals: [...this.refusals.values()] } satisfies Noted);
    if (noted !== this.saved) replaceFile(this.path, noted);
    this.saved = noted;
  }
}

/** Throws `batch.damaged`. */
export function readTroubles(path: string): Noted {
  if (!existsSync(path)) return { failures: [], refusals: [] };
  try {
    return readJson(readFileSync(path, 'utf8'), readNoted);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    throw new FarmError('batch.damaged', `${path} is damaged (${error.message})`, 'remove it', error);
  }
}

function readNoted(value: unknown): Noted {
  const noted = fields(value, 'the file');
  const all = Number.POSITIVE_INFINITY;
  return {
    failures: list(noted, 'failures', all, (item) => {
      const from = fields(item, 'a failure');
      return { step: text(from, 'step'), error: text(from, 'error', all), hint: perhaps(from, 'hint', text) };
    }),
    refusals: list(noted, 'refusals', refusalsMax, (item) => {
      const from = fields(item, 'a refusal');
      return { from: text(from, 'from'), why: oneOf(from, 'why', ['key', 'clock']), at: amount(from, 'at') };
    }),
  };
}
