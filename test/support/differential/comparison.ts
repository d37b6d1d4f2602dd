// Runs the random program at home, and again with moves and lost guests, and compares the two. A seed fixes the program
// and the plan of its stays, but not their timing, so a failure may need several runs to recur.
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { seeded } from '../balance-simulation.ts';
import { Mover, type Network } from '../deputy/moves.ts';
import { pick, type Stage, Stays, stages, unlessHung } from './losses.ts';

const rounds = 16;
const maxFailures = 10;

export interface Options {
  /** Holds the programs that `compilePrograms` makes, and farm-deputy. */
  readonly directory: string;
  readonly firstSeed: number;
  readonly runs: number;
  /** This share of the stays lose their guest. */
  readonly lossRate: number;
  readonly disturbEveryMs: number;
  /** A seed that takes longer counts as hung. */
  readonly timeoutMs: number;
}

export interface Report {
  seeds: number;
  rounds: number;
  /** These rounds began and ended on the guest. */
  roundsAway: number;
  stays: number;
  hugePagesSplit: number;
  readonly losses: Record<Stage, number>;
  readonly failures: string[];
}

class RandomProgram {
  readonly child: ChildProcessWithoutNullStreams;
  private readonly lines: AsyncIterator<string>;
  private readonly closed: Promise<unknown[]>;

  constructor(directory: string, seed: number) {
    this.child = spawn(join(directory, 'random-steps'), [String(seed)], { uid: 1000, gid: 1000, cwd: '/', env: {} });
    // A program that has died shows in the comparison.
    this.child.stdin.on('error', () => {});
    this.lines = createInterface(this.child.stdout)[Symbol.asyncIterator]();
    this.closed = once(this.child, 'close');
  }

  /** Round 0 is the program's start, and the last one its end. */
  async run(round: number): Promise<string> {
    if (round === rounds) this.child.stdin.end();
    else if (round > 0) this.child.stdin.write('.');
    const { value = '', done } = await this.lines.next();
    if (!done && round < rounds) return value;
    const [status, signal] = await this.closed;
    return `${value} status:${status ?? signal}`;
  }
}

async function runAtHome(program: RandomProgram): Promise<readonly string[]> {
  const lines: string[] = [];
  for (let round = 0; round <= rounds; round++) lines.push(await program.run(round));
  if (!lines.at(-1)?.endsWith(' status:0')) throw new Error(`it fails at home: ${lines.join('\n')}`);
  return lines;
}

/** Each program's guests have a loopback address of their own, or another test could take a killed guest's port. */
function networkOf(pid: number): Network {
  const address = [127, 1 + (pid >> 16), (pid >> 8) & 0xff, pid & 0xff].join('.');
  return { home: { address: '127.0.0.1', enter: [] }, guest: { address, enter: [] } };
}

/** A node that is short of memory kills the copy alone. */
function killGuest(mover: Mover, victim: 'tracer' | 'copy'): void {
  const copy = mover.guestStatus()?.pid ?? 0;
  try {
    if (victim === 'copy' && copy > 0 && mover.guest?.exitCode === null) process.kill(copy, 'SIGKILL');
    else mover.guest?.kill('SIGKILL');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}

/** Compares one seed after the other. */
class Comparison {
  private readonly options: Options;
  private readonly report: Report;
  private readonly stays = new Stays();
  private readonly disturber: ChildProcessWithoutNullStreams;

  constructor(options: Options, report: Report) {
    this.options = options;
    this.report = report;
    this.disturber = spawn(join(options.directory, 'disturb-pages'), [String(options.disturbEveryMs)]);
  }

  async run(onSeed: (seed: number) => void): Promise<void> {
    const { report, options } = this;
    while (report.seeds < options.runs && report.failures.length < maxFailures) {
      const seed = options.firstSeed + report.seeds++;
      onSeed(seed);
      await this.compare(seed);
    }
    this.disturber.stdin.end();
    const splits = await text(this.disturber.stdout);
    report.hugePagesSplit += Number(splits);
  }

  private async compare(seed: number): Promise<void> {
    const { directory } = this.options;
    const [atHome, moved] = [new RandomProgram(directory, seed), new RandomProgram(directory, seed)];
    const pid = moved.child.pid ?? 0;
    const mover = new Mover(join(directory, 'farm-deputy'), directory, pid, networkOf(pid));
    const history: string[] = [];
    try {
      const compared = runAtHome(atHome).then((lines) => this.runMoved(moved, mover, lines, seeded(seed), history));
      await unlessHung(this.options.timeoutMs, compared);
      if (mover.errors !== '') throw new Error('a deputy printed an error');
    } catch (error) {
      const status = await unlessHung(1000, mover.ended()).then(JSON.stringify, String);
      this.report.failures.push(
        [`FARM_SEED=${seed} FARM_RUNS=1: ${error}`, ...history, status, mover.errors].join('\n'),
      );
    } finally {
      for (const child of [atHome.child, moved.child, mover.guest]) child?.kill('SIGKILL');
    }
  }

  private async runMoved(
    program: RandomProgram,
    mover: Mover,
    expected: readonly string[],
    random: () => number,
    history: string[],
  ): Promise<void> {
    const { report } = this;
    let round = 0;
    async function step(): Promise<void> {
      const line = await program.run(round);
      if (line !== expected[round])
        throw new Error(`round ${round} differs\nhome:  ${expected[round]}\nmoved: ${line}`);
      round++;
    }

    await step();
    history.push(...expected.slice(0, 1));
    report.rounds += rounds;
    while (round <= rounds) {
      const last = Math.min(round + 1 + Math.floor(random() * 8), rounds);
      const victim = pick(['tracer', 'tracer', 'copy'], random);
      let isLost = false;
      const cause = (): void => {
        isLost = true;
        killGuest(mover, victim);
      };
      const stage = pick([...stages, 'stay'], random);
      const loss = random() < this.options.lossRate ? { stage, share: random(), cause } : undefined;
      const protection = loss ? 'required' : pick(['none', 'preferred', 'required'], random);
      const disturbsCopy = random() < 0.8;
      const recallsEarly = random() < 0.5;
      // Some departures find the program in the middle of a round, and others waiting for its input.
      let begun = random() < 0.5 && round < rounds ? this.stays.within('departure', random()).then(step) : undefined;
      const work = async (): Promise<void> => {
        await begun;
        while (round <= last) {
          this.disturber.stdin.write(`${disturbsCopy ? mover.guestStatus()?.pid : program.child.pid}\n`);
          // Likewise, some recalls interrupt a round.
          begun = step();
          if (round === last && recallsEarly) return void begun.catch(() => {}); // it is awaited after the stay
          await begun;
          if (isLost || (await mover.until(() => true)).phase !== 'away') return;
          report.roundsAway++;
        }
      };
      const first = round;
      history.push(
        `round ${round}: it leaves with protection ${protection}${loss ? `; ${stage} loses the ${victim}` : ''}`,
      );
      const [{ status, hit }] = await Promise.all([this.stays.run(mover, { protection, work, loss }), begun]);
      await begun;
      history.push(`round ${round}: ${status.phase} after ${status.trips} trips: ${status.reason}`);
      if (status.hasLeft) report.stays++;
      if (hit !== undefined) report.losses[hit]++;
      if (round === first) await step();
    }
  }
}

export async function compareSeeds(options: Options, onSeed: (seed: number) => void = () => {}): Promise<Report> {
  const losses = { departure: 0, stay: 0, return: 0 };
  const report: Report = { seeds: 0, rounds: 0, roundsAway: 0, stays: 0, hugePagesSplit: 0, losses, failures: [] };
  await Promise.all([1, 2, 3].map(() => new Comparison(options, report).run(onSeed)));
  return report;
}
