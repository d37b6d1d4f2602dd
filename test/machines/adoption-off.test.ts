// Tests nodes with `adopt: off`, as in a new farm, with real agents and deputies on the host kernel.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { portableTunables } from '../../src/cluster/cpu-features.ts';
import { type NativeNodes, startNativeNodes } from '../support/native-nodes.ts';

let nodes: NativeNodes;
beforeAll(async () => {
  nodes = await startNativeNodes({ agents: 'balancing', visitSeconds: 0, adopt: 'off' });
});
afterAll(() => nodes?.end());

const patiently = { timeout: 90_000, interval: 200 };
const pidsIn = async (file: string) => (await nodes.run(`cat ${file} 2> /dev/null`)).match(/\d+/g) ?? [];
/** A job's id has its pid in the middle. */
const movedPids = () =>
  nodes.events.filter(({ event }) => event === 'adoption.done').map(({ job }) => String(job).split('-')[1]);

// This test comes first, because it is about the first use of farm-deputy.
test('an upgrade of farm-deputy does not reach agents that are already running', async () => {
  const said = await nodes.run(`mv farm-deputy kept; cp /bin/false farm-deputy
    mosrun -2 perl -e 'select undef, undef, undef, 0.02 until -e "upgraded"; exit 7' &
    until show $! | grep -o '"node":2' || [ ! -e /proc/$! ]; do sleep 0.05; done
    touch upgraded; wait $!; echo $?; mv kept farm-deputy`);
  expect(said).toBe('"node":2\n7\n');
});

test("the balancer moves a mosrun job's workers, and no other program", async () => {
  const loops = (file: string) => `for _ in 1 2; do perl -e "1 while 1" & echo $! >> ${file}; done; wait`;
  const before = movedPids().length;
  nodes.start(`(${loops('plain')}) & mosrun sh -c '${loops('workers')}'`);
  await expect.poll(() => movedPids().length, patiently).toBeGreaterThan(before);
  expect(await pidsIn('workers')).toEqual(expect.arrayContaining(movedPids().slice(before)));
  expect(await nodes.run('for pid in $(cat plain); do show $pid; done')).toBe('undefined\nundefined\n');
  await nodes.run('kill $(cat plain workers)');
});

test('mosrun places a job on the node that it names', async () => {
  const said = await nodes.run(`mosrun -2 perl -e 'select undef, undef, undef, 0.02 until -e "go"; exit 7' &
    until show $! | grep -o '"node":2'; do sleep 0.05; done; touch go; wait $!; echo $?`);
  expect(said).toBe('"node":2\n7\n');
});

const show = async (pid: string) => JSON.parse((await nodes.run(`show ${pid}`)).replace(/^undefined$/m, '{}'));
const showAll = async (file: string) => await Promise.all((await pidsIn(file)).map(show));
const loop = (file: string, prelude = '') => `perl -e '${prelude} 1 while 1' & echo $! >> ${file}`;

test('`mosrun bash` is an ordinary interactive shell, whose programs move unless nomig has started them', async () => {
  const terminal = nodes.start("exec script -qfec 'mosrun bash --norc --noediting -i' /dev/null");
  let screen = '';
  terminal.stdout.on('data', (chunk) => (screen += chunk));
  async function type(keys: string, answer: RegExp): Promise<void> {
    screen = '';
    terminal.stdin.write(keys);
    await expect.poll(() => screen).toMatch(answer);
  }
  await type(`perl -le 'print 6 * 7; sleep 1000'\n`, /42/);
  await type('\x1a', /Stopped/);
  await type('fg\n', /sleep 1000/);
  await type('\x03', /# $/);
  await type('echo status $?\n', /status 130/);

  terminal.stdin.write(`nomig ${loop('kept')}; ${loop('free')}; ${loop('free')}\n`);
  await expect
    .poll(() => showAll('free'), patiently)
    .toContainEqual(expect.objectContaining({ node: 2, protection: 'protected' }));
  expect(await showAll('kept')).toMatchObject([{ locked: true, moves: 0 }]);
  await type('kill $(cat kept free); wait; exit 3\n', /exit/);
  terminal.stdin.end();
});

test('programs that outlive their mosrun move too, unless nomig has started them', async () => {
  await nodes.run(`cat > leave-behind <<'END'
${loop('$1')}; ${loop('$1')}
END
    { nomig sh leave-behind kept-orphans; mosrun sh leave-behind orphans; } > /dev/null 2>&1`);
  await expect.poll(() => showAll('orphans'), patiently).toContainEqual(expect.objectContaining({ node: 2 }));
  await expect.poll(() => showAll('kept-orphans'), patiently).toMatchObject(Array(2).fill({ locked: true, moves: 0 }));
  await nodes.run('kill $(cat orphans kept-orphans)');
});

test('a process that cannot be protected leaves only after --allow-unprotected, or for a named node', async () => {
  /** Perl that makes a program look like an MPI rank. */
  const rank = 'open L, "/tmp/libmpi.so"; syscall 9, 0, 4096, 1, 2, fileno L, 0;';
  const unprotected = expect.objectContaining({ node: 2, protection: 'unprotected' });
  await nodes.run('echo > libmpi.so');
  nodes.start(`mosrun ${loop('held', rank)}; mosrun -b ${loop('held', rank)}; wait`);
  const held = Array(2).fill({ moves: 0, protection: 'needs-consent' });
  await expect.poll(() => showAll('held'), patiently).toMatchObject(held);
  const [first] = await pidsIn('held');
  expect(await nodes.run(`move ${first} -1`)).not.toBe('done\n');
  for (const option of ['--allow-unprotected', '-2']) {
    nodes.start(`mosrun ${option} ${loop('risked', rank)}; wait`);
    await expect.poll(() => showAll('risked'), patiently).toContainEqual(unprotected);
    await nodes.run('kill $(cat risked); rm risked');
  }
  expect(await showAll('held')).toMatchObject(Array(2).fill({ moves: 0 }));
  await nodes.run('kill $(cat held)');
});

test('where the CPUs differ, mosrun restricts glibc to what they share, and nomig does not', async () => {
  const tunables = 'printenv GLIBC_TUNABLES || echo none';
  const said = await nodes.run(`mosrun ${tunables}; touch mixed-cpus; mosrun -2 ${tunables}; nomig ${tunables}
    GLIBC_TUNABLES=glibc.malloc.check=0 mosrun ${tunables}; rm mixed-cpus`);
  expect(said).toBe(`none\n${portableTunables}\nnone\nglibc.malloc.check=0\n`);
});

// This test comes last, because it leaves both nodes without cgroup2.
test('where processes cannot move, mosrun runs the program at home, or fails if a node is named', async () => {
  const isOrdinary = `sh -c '[ $$ = $0 ] && echo ordinary' $$`;
  const run = (words: string) => nodes.run(`exec ${words} ${isOrdinary}`);
  const hint = String.raw`\n {2}add -F .*mosrun --self-contained.*\n$`;
  // The agent goes on reading its load from the copy.
  const hideCgroups = `cp -r /sys/fs/cgroup /run/copy 2> /dev/null; rm /run/copy/cgroup.controllers
    mount --bind /run/copy /sys/fs/cgroup`;
  await nodes.run(hideCgroups, 2);
  expect(await run('mosrun -2')).toMatch(new RegExp(`^mosrun: node 2 cannot run a copy .*cgroup2${hint}`));
  expect(await run('mosrun -F -2')).toBe('ordinary\n');

  await nodes.run(hideCgroups);
  expect(await run('mosrun -2')).toMatch(new RegExp(`^mosrun: the program cannot leave .*cgroup2${hint}`));
  for (const words of ['mosrun', 'mosrun -b', 'mosrun -F -2'])
    expect(await run(words)).toMatch(/^mosrun: the program stays here, .*cgroup2; .*\nordinary\n$/);
  expect(await run('nomig')).toBe('ordinary\n');
});
