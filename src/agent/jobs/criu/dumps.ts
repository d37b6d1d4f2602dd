// Makes the dumps of one job: rounds of pages while the job runs on, and a last or whole dump of the frozen job.

import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { equal, hurried } from '../../machine/precedence.ts';
import type { Round, TakePages } from '../job/types.ts';
import { type Dumper, type DumpOptions, startDumper } from './criu.ts';
import { parseDumpStatistics } from './criu-words.ts';
import type { Body, Passport } from './job-record.ts';
import { mendImages } from './mending.ts';
import type { Sleeper } from './sleepers.ts';
import { writtenSince } from './soft-dirty.ts';

const pageBytes = 4096;

export const passportName = 'passport.json';

/** Freezes the job and calls `dump`, which leaves images in `directory` that are ready to be restored. criu waits already, so the job stands only briefly. */
type Saving<Value> = (dump: (sleepers: readonly Sleeper[], locks?: Pick<Passport, 'heir' | 'hasLocks'>) => Promise<void>, directory: string) => Promise<Value>;

export class Dumps {
  private readonly body: Body;
  /** Number of finished rounds of pre-copy, on which the next round builds. */
  private rounds = 0;

  constructor(body: Body) {
    this.body = body;
  }

  /** Makes a round of pre-copy. */
  async copy(pages: TakePages): Promise<Round> {
    const options = await this.nextRound(pages);
    try {
      await this.withDumper('pre-dump', options, (dumper) => dumper.dump());
    } catch (error) {
      await this.forgetRounds();
      throw error;
    }
    this.rounds += 1;
    const written = await Promise.all(this.body.cgroup.pids().map(writtenSince));
    const { pagesWritten } = parseDumpStatistics(await readFile(join(options.directory, 'stats-dump')));
    return { sent: pagesWritten * pageBytes, written: written.reduce((sum, each) => sum + each, 0) };
  }

  /** Makes the dump that follows the rounds. */
  async last<Value>(pages: TakePages, saving: Saving<Value>): Promise<Value> {
    return this.frozen(await this.nextRound(pages), saving);
  }

  /** Makes a dump with all pages in `directory`. */
  async whole<Value>(directory: string, saving: Saving<Value>): Promise<Value> {
    await mkdir(directory, { recursive: true, mode: 0o700 });
    return this.frozen({ directory, previous: undefined, pages: undefined }, saving);
  }

  async forgetRounds(): Promise<void> {
    this.rounds = 0;
    await rm(join(this.body.directory, 'rounds'), { recursive: true, force: true });
  }

  private frozen<Value>(options: DumpOptions, saving: Saving<Value>): Promise<Value> {
    const { directory } = options;
    const { cgroup, pipes, cpuTime } = this.body;
    return this.withDumper('dump', options, (dumper) =>
      saving(async (sleepers, locks) => {
        await dumper.dump();
        await mendImages(directory, sleepers);
        await writeFile(join(directory, passportName), JSON.stringify({ pipes, cpuTime: cpuTime + cgroup.cpuTime(), ...locks } satisfies Passport));
      }, directory),
    );
  }

  private async nextRound(pages: TakePages): Promise<DumpOptions> {
    const directory = join(this.body.directory, 'rounds', String(this.rounds + 1));
    await rm(directory, { recursive: true, force: true });
    await mkdir(directory, { recursive: true, mode: 0o700 });
    return { directory, previous: this.rounds === 0 ? undefined : String(this.rounds), pages };
  }

  private async withDumper<Value>(kind: 'pre-dump' | 'dump', options: DumpOptions, act: (dumper: Dumper) => Promise<Value>): Promise<Value> {
    const dumper = await startDumper(kind, this.body, options);
    try {
      // Each process does a part of criu's work itself, and only when it gets the processor.
      this.body.cgroup.precede(hurried);
      return await act(dumper);
    } finally {
      this.body.cgroup.precede(equal);
      await dumper.end();
    }
  }
}
