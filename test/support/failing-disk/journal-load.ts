// Starts and kills journal-program.ts, and remembers what its stores have acknowledged.
import { deepStrictEqual, ok } from 'node:assert';
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { type Load, progressOf, type Tally } from './rounds.ts';

/** Numbers by the name of their store. */
export type Items = Record<string, number[]>;

export type Order = { readonly find: Items } | { readonly addFrom: number };

export type Report =
  | { readonly opened: readonly string[] }
  | { readonly missing: readonly string[] }
  | { readonly store: string; readonly number: number; readonly isAcknowledged: boolean };

export class JournalLoad implements Load {
  readonly tallies = new Map<string, Tally>();
  checked = 0;
  private readonly program: string;
  private readonly directory: string;
  private readonly acknowledged: Items = {};
  private last = 0;
  private child: ChildProcess | undefined;

  constructor(program: string, directory: string) {
    this.program = program;
    this.directory = directory;
  }

  async start(): Promise<void> {
    this.child = fork(this.program, [this.directory]);
    this.child.on('message', (report: Report) => this.note(report));
    this.child.on('exit', (_status, signal) => ok(signal === 'SIGKILL', 'the stores have failed'));
    await once(this.child, 'message');
  }

  private note(report: Report): void {
    if ('opened' in report && this.tallies.size === 0)
      for (const store of report.opened) {
        this.tallies.set(store, { answered: 0, acknowledged: 0 });
        this.acknowledged[store] = [];
      }
    if (!('store' in report)) return;
    const tally = this.tallies.get(report.store);
    ok(tally);
    this.last = Math.max(this.last, report.number);
    tally.answered += 1;
    if (!report.isAcknowledged) return;
    tally.acknowledged += 1;
    this.acknowledged[report.store]?.push(report.number);
  }

  async check(): Promise<void> {
    ok(this.child);
    this.child.send({ find: this.acknowledged } satisfies Order);
    deepStrictEqual(await once(this.child, 'message').then(([report]) => report), { missing: [] });
    this.checked += Object.values(this.acknowledged).flat().length;
  }

  async work(): Promise<void> {
    this.child?.send({ addFrom: this.last + 1 } satisfies Order);
  }

  progress(changes: number, how: keyof Tally): Promise<void> {
    return progressOf(this.tallies, 4 * changes, how);
  }

  async kill(): Promise<void> {
    ok(this.child);
    this.child.kill('SIGKILL');
    await once(this.child, 'close');
  }
}
