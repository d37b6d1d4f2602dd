// Two hundred moves of adopted programs that check themselves, natively, while agents are stopped and killed at seeded moments.
import { setTimeout as delay } from 'node:timers/promises';
import fc from 'fast-check';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { makeFarm } from '../support/farm-under-test.ts';
import { type NativeNodes, startNativeNodes } from '../support/native-nodes.ts';

let nodes: NativeNodes;
beforeAll(async () => {
  makeFarm('shared-image');
  nodes = await startNativeNodes();
});
afterAll(() => nodes?.end());
afterEach(({ task }) => {
  if (task.result?.state === 'fail')
    console.error(
      nodes.events
        .slice(-30)
        .map((event) => JSON.stringify(event))
        .join('\n'),
    );
});

/** Counts in its memory and in a file, so that a step that is lost or made twice shows, whatever becomes of its streams. Too small for pre-copy, which not every kernel has. */
const program = `perl -e '$| = 1; @memory = (0) x 50000; open P, ">pid"; print P $$; close P; open F, ">steps";
  until (-e "go") { $memory[$n++ * 977 % @memory]++; syswrite F, "$n\\n"; print "$n\\n"; select undef, undef, undef, 0.01 }
  $sum += $_ for @memory; exit($sum == $n ? 5 : 6)'`;

/** Each program is asked to move five times; each request meets one of these faults, or none, some milliseconds later. */
const faults = fc.record({ node: fc.constantFrom(1, 2) as fc.Arbitrary<1 | 2>, signal: fc.constantFrom(undefined, 'SIGTERM', 'SIGKILL'), after: fc.nat(700) });
const lives = fc.sample(fc.array(faults, { minLength: 5, maxLength: 5 }), { seed: 22, numRuns: 40, unbiased: true });

test.each(lives.map((life, index) => [index + 1, life] as const))('program %i', { timeout: 120_000 }, async (_, life) => {
  const directory = (await nodes.run('mktemp -d')).trim();
  const run = (script: string) => nodes.run(`cd ${directory}; ${script}`);
  const ended = run(`${program} | cat > said; echo \${PIPESTATUS[0]}`);
  await run('until [ -s pid ]; do sleep 0.02; done');
  for (const [index, { node, signal, after }] of life.entries()) {
    const to = 2 - (index % 2);
    await run(`ask $(cat pid) ${to}`);
    await delay(after);
    if (signal !== undefined) await nodes.restart(node, signal as 'SIGTERM' | 'SIGKILL');
    await expect.poll(() => run(`ask $(cat pid) ${to} > /dev/null; show $(cat pid)`), { timeout: 60_000, interval: 300 }).toContain(`"node":${to},`);
  }
  await run('touch go');
  expect(await ended).toBe('5\n');
  expect(await run('seq $(wc -l < steps) | cmp - steps && echo each step once')).toBe('each step once\n');
  // A killed agent may lose output (docs/migration.md), but no line comes twice or out of order.
  const isWhole = life.every(({ signal }) => signal !== 'SIGKILL');
  expect(await run(`${isWhole ? 'cmp said steps' : 'sort -ncu said'} && echo in order`)).toBe('in order\n');
  await expect.poll(nodes.leftovers, { timeout: 60_000 }).toEqual([]);
});
