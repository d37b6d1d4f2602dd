// Times real programs at home and away, and checks that they print the same.
import { execFileSync, spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { Network } from '../../test/support/deputy/moves.ts';
import { withGigabitLink } from './link.ts';
import { benchDirectory, moverOf } from './work.ts';

const sources = join(benchDirectory, 'sources');

/** A program is sent away after this time at home, and again whenever it has come back. */
const homeMs = 1000;

/** Compiles what the programs need into `top`, and returns their command lines. */
function prepare(top: string): Readonly<Record<string, string>> {
  execFileSync('javac', ['-d', top, join(sources, 'Trees.java')]);
  execFileSync('go', ['build', '-o', join(top, 'trees'), join(sources, 'trees.go')]);
  writeFileSync(join(top, 'data'), readFileSync(process.execPath).subarray(0, 30e6));
  const compiler = String(execFileSync('g++', ['-print-prog-name=cc1plus'])).trim();
  return {
    'ffmpeg, H.264': 'ffmpeg -nostdin -v error -f lavfi -i testsrc2=d=20:s=1280x720 -c:v libx264 -f h264 -',
    xz: `xz -c ${top}/data`,
    'g++ (cc1plus)': `${compiler} -quiet -imultiarch x86_64-linux-gnu -D_GNU_SOURCE -O2 ${sources}/patterns.cc -o -`,
    Java: `java -cp ${top} Trees 16000`,
    Go: `${top}/trees 3000`,
    'Node.js': `${process.execPath} ${sources}/trees.mjs 8000`,
  };
}

async function measure(command: string, isSentAway: boolean, top: string, network: Network) {
  const [program = '', ...args] = [...network.home.enter, ...command.split(' ')];
  const began = performance.now();
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  const hash = createHash('sha256');
  child.stdout.on('data', (chunk) => hash.update(chunk));
  const ended = once(child, 'close').then(([status]) => ({ status, seconds: (performance.now() - began) / 1000 }));
  const mover = moverOf(child, top, network);
  const stays = { leavingMs: 0, awayMs: 0, trips: 0, reasons: new Set<string>() };
  while (isSentAway && (await Promise.race([ended, delay(homeMs)])) === undefined) {
    const frozenAt = performance.now();
    await mover.leave();
    const leftAt = performance.now();
    stays.leavingMs += leftAt - frozenAt;
    const { trips, reason } = await mover.ended();
    stays.awayMs += performance.now() - leftAt;
    stays.trips += trips;
    stays.reasons.add(reason);
  }
  const { status, seconds } = await ended;
  if (status !== 0) throw new Error(`${command} has ended with ${status}`);
  return { seconds, digest: hash.digest('hex'), ...stays };
}

type Run = Awaited<ReturnType<typeof measure>>;

async function printTable(rounds: number, top: string, network: Network): Promise<void> {
  console.log('| program | at home, s | leaving, s | the rest, s | slower | time away | trips | came home because |');
  console.log('|---|---:|---:|---:|---:|---:|---:|---|');
  for (const [name, command] of Object.entries(prepare(top))) {
    const pairs: { home: Run; away: Run; ratio: number }[] = [];
    for (let round = 0; round < rounds; round++) {
      const home = await measure(command, false, top, network);
      const away = await measure(command, true, top, network);
      if (home.digest !== away.digest) throw new Error(`${name} has printed something else away`);
      pairs.push({ home, away, ratio: (away.seconds - away.leavingMs / 1000) / home.seconds });
    }
    const median = pairs.toSorted((one, other) => one.ratio - other.ratio)[rounds >> 1];
    if (median === undefined) throw new Error('--rounds must be at least 1');
    const { home, away, ratio } = median;
    const cells = [
      home.seconds.toFixed(1),
      (away.leavingMs / 1000).toFixed(1),
      (ratio * home.seconds).toFixed(1),
      `${Math.round(100 * (ratio - 1))} %`,
      `${Math.round(away.awayMs / 10 / away.seconds)} %`,
      away.trips,
      [...away.reasons].join('; '),
    ];
    console.log(`| ${[name, ...cells].join(' | ')} |`);
  }
}

export async function bench(rounds: number): Promise<void> {
  await withGigabitLink((top, network) => printTable(rounds, top, network));
}
