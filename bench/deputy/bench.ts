// Times each workload of work.py at home and away, in turns, and prints the medians.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { agentDirectory } from '../../src/cli/package.ts';
import { Mover } from '../../test/support/deputy/moves.ts';

const work = join(agentDirectory, '../../bench/deputy/work.py');

const workloads = [
  { name: 'compute', unit: 'ms' },
  { name: 'call', unit: 'µs' },
  { name: 'round_trip', unit: 'µs' },
  { name: 'write', unit: 'MB/s' },
  { name: 'read', unit: 'MB/s' },
] as const;

async function measure(name: string, scale: number, isAway: boolean, top: string): Promise<number> {
  const child = spawn('/usr/bin/python3', [work, name, String(scale)], { stdio: ['pipe', 'pipe', 'inherit'] });
  await once(child.stdout, 'data');
  const mover = new Mover(join(agentDirectory, 'farm-deputy'), top, child.pid ?? 0);
  if (isAway) await mover.leave();
  const output = text(child.stdout);
  child.stdin.end();
  const result = Number(await output);
  const status = isAway ? await mover.ended() : undefined;
  if (!(result > 0) || (status !== undefined && (!status.hasLeft || status.reason !== 'it ended')))
    throw new Error(`${name} has not run to its end where it should: ${JSON.stringify(status)}`);
  return result;
}

const median = (values: readonly number[]): number => values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0;

export async function bench(rounds: number, scale: number): Promise<void> {
  const top = mkdtempSync(join(tmpdir(), 'farm-deputy-bench-'));
  try {
    console.log('| workload | at home | away |\n|---|---:|---:|');
    for (const { name, unit } of workloads) {
      const [home, away]: [number[], number[]] = [[], []];
      for (let round = 0; round < rounds; round++) {
        home.push(await measure(name, scale, false, top));
        away.push(await measure(name, scale, true, top));
      }
      console.log(`| ${name}, ${unit} | ${median(home).toFixed(1)} | ${median(away).toFixed(1)} |`);
    }
  } finally {
    rmSync(top, { recursive: true });
  }
}
