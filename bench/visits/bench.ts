// Runs the jobs on each system while console users come and go, and prints the useful share of CPU time.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { condorSide } from './condor.ts';
import { program, type Side, stepsASecond, visits, type Work } from './side.ts';
import { farmSide, slurmSide } from './sides.ts';

const sides: Readonly<Record<string, () => Promise<Side>>> = { farm: farmSide, slurm: slurmSide, condor: condorSide };

export async function bench(names: readonly string[], work: Work): Promise<void> {
  console.log(
    '| system | seconds | visits | CPU time, s | computed in vain, s | all else, s | useful |\n|---|---:|---:|---:|---:|---:|---:|',
  );
  for (const name of names) {
    const start = sides[name];
    if (start === undefined) throw new Error(`there is no side ${name}; there are ${Object.keys(sides).join(', ')}`);
    const side = await start();
    try {
      console.log(`| ${[name, ...(await measure(side, work))].join(' | ')} |`);
    } finally {
      await side.end();
    }
  }
}

async function measure(side: Side, { jobs, seconds }: Work): Promise<readonly string[]> {
  const steps = seconds * stepsASecond;
  writeFileSync(join(side.directory, 'job.pl'), program);
  const over = new AbortController();
  const [began, before] = [performance.now(), side.cpuTime()];
  const people = visit(side, over.signal);
  await side.run(jobs, steps).finally(() => over.abort());
  const [took, all] = [(performance.now() - began) / 1000, (side.cpuTime() - before) / 1000];
  const done = Array.from({ length: jobs }, (_, job) => stepsOf(join(side.directory, `steps.${job}`), steps));
  const [useful, vain] = [sum(done.map((each) => each.useful)), sum(done.map((each) => each.vain))];
  return [
    ...[took, await people, all, vain, all - useful - vain].map((each) => each.toFixed(0)),
    `${((100 * useful) / all).toFixed(1)} %`,
  ];
}

/** Simulates console users until `signal` aborts, and returns the number of visits. */
async function visit(side: Side, signal: AbortSignal): Promise<number> {
  const isOverAfter = (seconds: number): Promise<boolean> => delay(1000 * seconds, false, { signal }).catch(() => true);
  for (let count = 0; ; count++) {
    if (await isOverAfter(visits.every - visits.stay)) return count;
    const node = count % 2 === 0 ? 2 : 3;
    await side.seat(node, true);
    await isOverAfter(visits.stay);
    await side.seat(node, false);
  }
}

/** Returns the seconds spent in a job's last run and in earlier runs. Throws unless the last run did each step once. */
function stepsOf(path: string, steps: number): { readonly useful: number; readonly vain: number } {
  const lines = readFileSync(path, 'utf8').trim().split('\n');
  const made = lines.map((line) => line.split(' ').map(Number));
  const last = made.slice(-steps);
  if (last.length < steps || last.some(([step], index) => step !== index + 1))
    throw new Error(`${path} does not end with the steps 1 to ${steps}`);
  const seconds = (some: typeof made): number => sum(some.map(([, spent = 0]) => spent));
  return { useful: seconds(last), vain: seconds(made.slice(0, -steps)) };
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
