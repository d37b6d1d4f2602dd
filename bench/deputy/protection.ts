// Measures what protection costs a program that only computes.
//
// The cost is smaller than the drift of a shared host's speed, and each CPU drifts by itself. So a protected and an
// unprotected stay run at the same time, each with its two tracers on a CPU of its own, and they keep swapping CPUs.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { Protection } from '../../src/agent/jobs/adoption/state-files.ts';
import type { Network } from '../../test/support/deputy/moves.ts';
import { median, medianAndRange } from '../support/median.ts';
import { withGigabitLink } from './link.ts';
import { benchDirectory, moverOf, startWork } from './work.ts';

export interface Options {
  readonly rounds: number;
  /** The length of a stay. */
  readonly seconds: number;
  /** The amounts of memory that the program keeps changing, one for each row. */
  readonly megabytes: readonly number[];
}

interface Workload {
  readonly seconds: number;
  readonly megabytes: number;
}

/** Sends a program away, where it waits until `run` is called. */
async function prepareStay(protection: Protection, { seconds, megabytes }: Workload, top: string, link: Network) {
  const child = startWork(link.home, 'keep_changing', String(seconds), String(megabytes));
  await once(child.stdout, 'data');
  const mover = moverOf(child, top, link);
  const { phase, reason } = await mover.leave({ protection });
  if (phase !== 'away') throw new Error(`the program has stayed at home: ${reason}`);
  const guest = mover.guest?.pid;
  const copy = readFileSync(`/proc/${guest}/task/${guest}/children`, 'utf8').trim();

  async function run() {
    const output = text(child.stdout);
    child.stdin.end();
    const [stepMs = 0, stoppedShare = 0] = (await output).split(' ').map(Number);
    const status = await mover.ended();
    if (!(stepMs > 0) || status.reason !== 'it ended' || status.isProtected !== (protection !== 'none'))
      throw new Error(`the program has not run to its end as it should: ${JSON.stringify(status)}`);
    return { stepMs, stoppedShare, checkpoints: status.checkpoints ?? 0 };
  }

  return { pids: [mover.home?.pid, guest, copy].join(), run };
}

async function measurePair(workload: Workload, top: string, link: Network) {
  const plainStay = await prepareStay('none', workload, top, link);
  const guardedStay = await prepareStay('required', workload, top, link);
  const words = [join(benchDirectory, 'swap-cpus.py'), plainStay.pids, guardedStay.pids];
  const swapper = spawn('/usr/bin/python3', words, { stdio: ['pipe', 'inherit', 'inherit'] });
  const swapperEnded = once(swapper, 'exit');
  const [plain, guarded] = await Promise.all([plainStay.run(), guardedStay.run()]).finally(() => swapper.stdin.end());
  const [status] = await swapperEnded;
  if (status !== 0) throw new Error(`swap-cpus.py has ended with status ${status}`);
  return { plain, guarded };
}

/** Returns the median and the range, in percent. */
function percentages(shares: readonly number[]): string {
  const percents = shares.map((share) => 100 * share);
  return medianAndRange(percents, 1);
}

async function printTable({ rounds, seconds, megabytes: sizes }: Options, top: string, link: Network): Promise<void> {
  console.log('| changing, MB | step, ms | protected | slower, % | stopped longer, % of the time | checkpoints |');
  console.log('|---:|---:|---:|---:|---:|---:|');
  for (const megabytes of sizes) {
    const pairs: Awaited<ReturnType<typeof measurePair>>[] = [];
    for (let round = 0; round < rounds; round++) pairs.push(await measurePair({ seconds, megabytes }, top, link));
    const cells = [
      megabytes,
      median(pairs.map(({ plain }) => plain.stepMs)).toFixed(2),
      median(pairs.map(({ guarded }) => guarded.stepMs)).toFixed(2),
      percentages(pairs.map(({ plain, guarded }) => guarded.stepMs / plain.stepMs - 1)),
      percentages(pairs.map(({ plain, guarded }) => guarded.stoppedShare - plain.stoppedShare)),
      median(pairs.map(({ guarded }) => guarded.checkpoints)),
    ];
    console.log(`| ${cells.join(' | ')} |`);
  }
}

export async function bench(options: Options): Promise<void> {
  if (availableParallelism() < 2) throw new Error('--protection needs two CPUs');
  await withGigabitLink((top, link) => printTable(options, top, link));
}
