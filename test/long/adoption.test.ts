// Runs 200 migrations of self-checking adopted programs on the host kernel, injecting the faults in
// docs/jobs/migration.md at seeded times. Needs nft(8) from nftables.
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

/**
 * Counts both in memory and in a file, to detect lost or repeated steps independently of its streams. Too small for
 * pre-copy, which not every kernel supports.
 */
const program = `perl -e '$| = 1; @memory = (0) x 50000; open P, ">pid"; print P $$; close P; open F, ">steps";
  until (-e "go") { $memory[$n++ * 977 % @memory]++; syswrite F, "$n\\n"; print "$n\\n"; select undef, undef, undef, 0.01 }
  $sum += $_ for @memory; exit($sum == $n ? 5 : 6)'`;

/** Holds a fault for `seconds`, then undoes it. */
const during = (seconds: number, undo: () => unknown): Promise<unknown> => delay(1000 * seconds).then(undo);
const jobs = '/run/farm-agent/jobs';

/** Each fault hits a node or the migration target. */
const faultInjectors: Readonly<
  Record<string, (strike: { node: number; target: number; seconds: number }) => Promise<unknown>>
> = {
  none: async () => {},
  stopped: ({ node }) => nodes.restart(node, 'SIGTERM'),
  killed: ({ node }) => nodes.restart(node, 'SIGKILL'),
  silent({ node, seconds }) {
    nodes.signalAgent(node, 'SIGSTOP');
    return during(seconds, () => nodes.signalAgent(node, 'SIGCONT'));
  },
  cut({ seconds }) {
    const rules = 'ip saddr 127.0.0.1 ip daddr 127.0.0.2 drop; ip saddr 127.0.0.2 ip daddr 127.0.0.1 drop';
    nodes.inNetwork('nft', `table ip cut { chain in { type filter hook input priority 0; ${rules}; }; }`);
    return during(seconds, () => nodes.inNetwork('nft', 'delete table ip cut'));
  },
  // Spare the source's criu: as documented, killing it may kill the job.
  criu({ target }) {
    const ofTarget = 'grep -Fx "$(find /sys/fs/cgroup -name cgroup.procs -exec cat {} +)"';
    return nodes.run(
      `for i in $(seq 30); do pgrep -f '^criu (page-server|restore .*--cpu-cap)' | ${ofTarget} | xargs -r kill -KILL; sleep 0.01; done`,
      target,
    );
  },
  async full({ target, seconds }) {
    await nodes.run(`mount -o remount,size=32m ${jobs} && head -c 32m /dev/zero > ${jobs}/filler`, target);
    await during(seconds, () => nodes.run(`rm ${jobs}/filler`, target));
  },
};

/** Each program gets five migration requests, each possibly followed by a fault a few ms later. */
const faults = fc.record({
  node: fc.constantFrom(1, 2),
  kind: fc.constantFrom(...Object.keys(faultInjectors)),
  after: fc.nat(500),
  seconds: fc.integer({ min: 1, max: 4 }),
});
const lives = fc.sample(fc.array(faults, { minLength: 5, maxLength: 5 }), { seed: 22, numRuns: 40, unbiased: true });

test.each(lives.map((life, index) => [index + 1, life] as const))(
  'program %i',
  { timeout: 120_000 },
  async (_, life) => {
    const directory = (await nodes.run('mktemp -d')).trim();
    const run = (script: string) => nodes.run(`cd ${directory}; ${script}`);
    const ended = run(`${program} | cat > said; echo \${PIPESTATUS[0]}`);
    await run('until [ -s pid ]; do sleep 0.02; done');
    for (const [index, { node, kind, after, seconds }] of life.entries()) {
      const to = 2 - (index % 2);
      await run(`ask $(cat pid) ${to}`);
      await delay(after);
      await faultInjectors[kind]?.({ node, target: to, seconds });
      await expect
        .poll(() => run(`ask $(cat pid) ${to} > /dev/null; show $(cat pid)`), { timeout: 60_000, interval: 300 })
        .toContain(`"node":${to},`);
    }
    await run('touch go');
    expect(await ended).toBe('5\n');
    expect(await run('seq $(wc -l < steps) | cmp - steps && echo each step once')).toBe('each step once\n');
    // A killed agent may lose output (docs/jobs/migration.md), but lines are never duplicated or reordered.
    const isWhole = life.every(({ kind }) => kind !== 'killed');
    expect(await run(`${isWhole ? 'cmp said steps' : 'sort -ncu said'} && echo in order`)).toBe('in order\n');
    await expect.poll(nodes.leftovers, { timeout: 60_000 }).toEqual([]);
  },
);

test('when a node is lost, its guest exits as if killed, and a program migrating to it resumes at home', {
  timeout: 240_000,
}, async () => {
  const [guest = '', staying = ''] = (await nodes.run('mktemp -d; mktemp -d')).split('\n');
  const ended = [guest, staying].map((directory) =>
    nodes.run(`cd ${directory}; { ${program} > said; } 2> /dev/null; echo $?`),
  );
  await nodes.run(`until [ -s ${guest}/pid -a -s ${staying}/pid ]; do sleep 0.02; done`);
  expect(await nodes.run(`move $(cat ${guest}/pid) 2`)).toBe('done\n');
  nodes.signalAgent(2, 'SIGSTOP');
  await nodes.run(`ask $(cat ${staying}/pid) 2; sleep 1`);
  await nodes.killNode(2);
  expect(await ended[0]).toBe('137\n');
  await nodes.run(`touch ${staying}/go`);
  expect(await ended[1]).toBe('5\n');
  expect(
    await nodes.run(`cd ${staying}; seq $(wc -l < steps) | cmp - steps && cmp said steps && echo each step once`),
  ).toBe('each step once\n');
});
