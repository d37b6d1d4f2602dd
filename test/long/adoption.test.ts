// Runs 200 migrations of self-checking adopted programs on the host kernel, injecting faults at seeded times.
// Needs nft(8) from nftables.
import { setTimeout as delay } from 'node:timers/promises';
import * as fc from 'fast-check';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { provideImage } from '../support/farm-under-test.ts';
import { type NativeNodes, startNativeNodes } from '../support/native-nodes.ts';

let nodes: NativeNodes;
beforeAll(async () => {
  provideImage();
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
 * Counts in private memory, in shared memory, through a socket and in a file, to detect lost or repeated steps.
 */
const program = `perl -e '$| = 1; @memory = (0) x 50000; open P, ">pid"; print P $$; close P; open F, ">steps";
  socketpair A, B, 1, 1, 0; $shared = syscall 9, 0, 4096, 3, 0x21, -1, 0;
  until (-e "go") { $memory[$n++ * 977 % @memory]++; syswrite A, pack "Q", $n; syscall 0, fileno B, $shared, 8;
    $n == unpack "Q", unpack "P8", pack "Q", $shared or exit 7; syswrite F, "$n\\n"; print "$n\\n"; select undef, undef, undef, 0.01 }
  $sum += $_ for @memory; exit($sum == $n ? 5 : 6)'`;

/** Holds a fault for `seconds`, then undoes it. */
const during = (seconds: number, undo: () => unknown): Promise<unknown> => delay(1000 * seconds).then(undo);

/** Each fault hits one node or the network. */
const faultInjectors: Readonly<Record<string, (strike: { node: number; seconds: number }) => Promise<unknown>>> = {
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
};

/** Each program gets five migration requests, each possibly followed by a fault a few ms later. */
const faults = fc.record({
  node: fc.constantFrom(1, 2),
  kind: fc.constantFrom(...Object.keys(faultInjectors)),
  after: fc.nat(500),
  seconds: fc.integer({ min: 1, max: 4 }),
});
type Fault = typeof faults extends fc.Arbitrary<infer Value> ? Value : never;
const lives = await fc.sample<Fault[]>(fc.array(faults, { minLength: 5, maxLength: 5 }), {
  seed: 22,
  numRuns: 40,
  plugins: [fc.unbiased()],
});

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
      await faultInjectors[kind]?.({ node, seconds });
      await expect
        .poll(() => run(`ask $(cat pid) ${to} > /dev/null; show $(cat pid)`), { timeout: 60_000, interval: 300 })
        .toContain(`"node":${to},`);
    }
    await run('touch go');
    expect(await ended).toBe('5\n');
    expect(await run('seq $(wc -l < steps) | cmp - steps && echo each step once')).toBe('each step once\n');
    expect(await run('cmp said steps && echo in order')).toBe('in order\n');
    await expect.poll(nodes.leftovers, { timeout: 60_000 }).toEqual([]);
  },
);

test('when a node is lost, its guest and a program migrating to it go on at home', { timeout: 240_000 }, async () => {
  const directories = (await nodes.run('mktemp -d; mktemp -d')).trim().split('\n');
  const [guest = '', staying = ''] = directories;
  const loop = `perl -e '$| = 1; open P, ">pid"; print P $$; close P; until (-e "go") { $x++ for 1 .. 1e6; print ++$n, "\\n" } exit 5'`;
  const ended = directories.map((directory) => nodes.run(`cd ${directory}; ${loop} > said; echo $?`));
  await nodes.run(`until [ -s ${guest}/pid -a -s ${staying}/pid ]; do sleep 0.02; done`);
  expect(await nodes.run(`move $(cat ${guest}/pid) 2`)).toBe('done\n');
  nodes.signalAgent(2, 'SIGSTOP');
  await nodes.run(`ask $(cat ${staying}/pid) 2; sleep 1`);
  await nodes.killNode(2);
  await nodes.run(`touch ${guest}/go ${staying}/go`);
  expect(await Promise.all(ended)).toEqual(['5\n', '5\n']);
  for (const directory of directories)
    expect(await nodes.run(`cd ${directory}; seq $(wc -l < said) | cmp - said && echo once`)).toBe('once\n');
});
