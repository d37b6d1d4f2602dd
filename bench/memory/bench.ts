// Times a self-checking program with enough RAM, and on a 512 MB PC with each kind of network swap.
import { truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Lab } from '../../src/lab/lab.ts';
import { onConsole } from '../../test/support/farm-under-test.ts';
import { bootMemoryNodes, checkedOutput, MemoryChecker, waitForSwap } from '../../test/support/memory-nodes.ts';

interface Side {
  readonly swap: object;
  readonly memoriesMiB: readonly number[];
  readonly prepare?: (lab: Lab) => Promise<void>;
}

const smallMiB = 512;

export async function bench(megabytes: number, only: readonly string[]): Promise<void> {
  const swapMiB = megabytes + 80;
  const largeMiB = 2 * swapMiB + smallMiB;
  const borrowed = (lab: Lab) => waitForSwap(lab, 'n1', swapMiB);
  const sides: Readonly<Record<string, Side>> = {
    ram: { swap: {}, memoriesMiB: [largeMiB] },
    hand: { swap: { zram: false }, memoriesMiB: [smallMiB], prepare: (lab) => swapByHand(lab, swapMiB) },
    server: { swap: { server: `${swapMiB}m` }, memoriesMiB: [smallMiB], prepare: borrowed },
    peers: { swap: { peers: `${swapMiB}m` }, memoriesMiB: [smallMiB, largeMiB, largeMiB], prepare: borrowed },
  };
  console.log('| | fill, s | check, s | against the first |\n|---|---:|---:|---:|');
  let first: number | undefined;
  for (const name of only) {
    const side = sides[name];
    if (side === undefined) throw new Error(`--only takes ${Object.keys(sides).join(', ')}`);
    const [fill, check] = await measure(side, megabytes);
    first ??= fill + check;
    console.log(`| ${name} | ${fill.toFixed(0)} | ${check.toFixed(0)} | ${((fill + check) / first).toFixed(1)} |`);
  }
}

/** Returns the seconds for filling and for checking. */
async function measure({ swap, memoriesMiB, prepare }: Side, megabytes: number): Promise<readonly [number, number]> {
  const lab = await bootMemoryNodes(swap, memoriesMiB);
  try {
    await prepare?.(lab);
    const checker = MemoryChecker.of(lab, 'n1');
    const began = performance.now();
    await checker.fill(megabytes);
    const filled = performance.now();
    const output = await checker.check();
    if (output !== checkedOutput) throw new Error(`the program printed: ${output}`);
    return [(filled - began) / 1000, (performance.now() - filled) / 1000];
  } finally {
    await lab.down();
  }
}

/** Plain NBD, without encryption or zram. */
async function swapByHand(lab: Lab, megabytes: number): Promise<void> {
  const file = join(lab.directory, 'swap');
  writeFileSync(file, '');
  truncateSync(file, megabytes * 2 ** 20);
  lab.spawn('nbdkit', ['--foreground', 'file', file], 'ignore');
  const connect = 'until nbd-client 10.11.0.1 /dev/nbd0 -name swap -swap; do sleep 1; done';
  await onConsole(lab, 'n1', `modprobe nbd; ${connect}; mkswap /dev/nbd0; swapon /dev/nbd0`);
}
