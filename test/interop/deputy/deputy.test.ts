// Moves self-checking programs of an ordinary user with the real deputy, compiled with sanitizers, on the host kernel.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, copyFileSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { readGuestStatus, readState } from '../../../src/agent/jobs/adoption/state-files.ts';
import { Mover } from '../../support/deputy/moves.ts';
import { program, pythonSource, right, startC, startPython, top } from '../../support/deputy/started.ts';

const scenes = pythonSource('scenes');
const startScene = (...words: readonly string[]) => startPython('scenes', ...words);

const copyOf = ({ guest }: Mover): string =>
  `/proc/${readState(`/proc/${guest?.pid}/cwd`, 'status', readGuestStatus)?.pid}`;

const scenesThatSpread = [
  'sockets',
  'datagrams',
  'identity',
  'shared_memory',
  'signals',
  'clocks',
  'vdso',
  'memory',
  'mappings',
  'memory_limit',
  'joined_mappings',
  'threads',
  'timeouts',
  'database',
];

test.each(scenesThatSpread)('%s: a program cannot tell that it moves back and forth', async (name) => {
  const { mover, finish } = await startScene(name);
  let stays = 0;
  for (let attempt = 0; attempt < 100 && stays < 4; attempt++) {
    await mover.leave({ protection: stays % 2 === 0 ? 'required' : 'none' });
    await mover.until(({ phase, trips }) => phase !== 'away' || trips >= 10);
    const status = await mover.recall();
    expect(status).toMatchObject({ phase: 'home', isNodeLost: false });
    if (status.trips >= 10) stays++;
  }
  expect([stays, ...(await finish())]).toEqual([4, ...right]);
});

test.each(scenesThatSpread)('%s: a program cannot tell that its node is lost', async (name) => {
  const { mover, finish } = await startScene(name);
  let losses = 0;
  for (let attempt = 0; attempt < 100 && losses < 2; attempt++) {
    await mover.leave({ protection: 'required' });
    await mover.until(({ phase, trips }) => phase !== 'away' || trips >= 10);
    mover.guest?.kill('SIGKILL');
    const status = await mover.ended();
    expect(status.phase, status.reason).toBe('home');
    if (status.isNodeLost) losses++;
  }
  expect([losses, ...(await finish())]).toEqual([2, ...right]);
});

test('anonymous memory calls need no trips', async () => {
  const { mover, finish } = await startScene('allocations');
  await mover.leave({ protection: 'none' });
  const { trips } = await mover.until(({ isProtected }) => !isProtected);
  expect(await finish()).toEqual(right);
  const status = await mover.ended();
  expect(status.reason).toBe('it ended');
  expect(status.trips - trips).toBeLessThan(1000);
});

test('a move may begin in the middle of a call that needs no trip', async () => {
  const { mover, finish } = await startC('busy-calls');
  const trips: number[] = [];
  for (let stay = 0; stay < 8; stay++) {
    await mover.leave();
    await mover.until(({ phase, cpuMs }) => phase !== 'away' || cpuMs > 50);
    const status = await mover.recall();
    expect(status).toMatchObject({ phase: 'home', reason: 'it was called home' });
    trips.push(status.trips);
  }
  // A thread that leaves inside the vDSO makes a trip for each instruction.
  expect(trips.filter((count) => count < 50).length).toBeGreaterThan(5);
  expect(await finish()).toEqual(right);
});

test('a signal that is pending at a departure is handled before the program goes on', async () => {
  const { mover, finish } = await startC('pending-signal');
  expect(await mover.leave()).toMatchObject({ phase: 'away' });
  expect(await finish()).toEqual(right);
});

test("a departure gives the program's user no descriptor of userfaultfd", async () => {
  const { mover, finish } = await startC('own-descriptors');
  for (let round = 0; round < 5; round++) {
    expect(await mover.leave()).toMatchObject({ phase: 'away' });
    await mover.recall();
  }
  expect(await finish()).toEqual(right);
});

test('a process stays that shares its descriptors with another', async () => {
  const { mover, finish } = await startC('own-descriptors', 'shared');
  const reason = 'it shares its memory or its descriptors with another process';
  expect(await mover.leave()).toMatchObject({ hasLeft: false, reason });
  expect(await finish()).toEqual(right);
});

test('threads exit away, and so does a process with shared memory', async () => {
  const { mover, finish, child, pid } = await startC('exits', 'join');
  mover.awayMs = 60_000;
  async function joinHalf(): Promise<number> {
    expect(await mover.leave()).toMatchObject({ phase: 'away' });
    child.stdin.write('\n');
    await once(child.stdout, 'data');
    return readdirSync(`/proc/${pid}/task`).length;
  }
  expect(await joinHalf()).toBe(9);
  expect(await mover.recall()).toMatchObject({ reason: 'it was called home', isFollowed: true });
  expect(await joinHalf()).toBe(1);
  expect(await finish()).toEqual(['ready\njoined\njoined\nright\n', 0, '']);
  expect(await mover.ended()).toMatchObject({ phase: 'ended' });
});

test.each(['thread', 'process'])('a %s that exits with a robust mutex releases it', async (what) => {
  const reason = 'it uses a robust mutex in shared memory';
  const { mover, finish } = await startC('exits', what);
  await mover.leave();
  expect(await finish()).toEqual(right);
  expect(await mover.ended()).toMatchObject({ hasLeft: true, phase: 'home', reason });
});

test('private futexes and the clock do not stop the copy', async () => {
  const { mover, finish, child } = await startScene('calls_without_stops');
  await mover.leave();
  child.stdin.write('\n');
  await once(child.stdout, 'data');
  const switches = /^voluntary_ctxt_switches:\s*(\d+)/m.exec(readFileSync(`${copyOf(mover)}/status`, 'utf8'))?.[1];
  expect(Number(switches)).toBeLessThan(5000);
  expect(await finish()).toEqual(['ready\ncalled\nright\n', 0, '']);
});

test("the copy cannot make a system call by the tracer's instruction", async () => {
  const { mover, finish } = await startScene('gadget');
  await mover.leave({ protection: 'none' });
  expect(await finish()).toEqual(['ready\n', 'SIGKILL', '']);
  expect((await mover.ended()).reason).toContain('it made a system call that the copy may not make');
});

test.each(['write', 'writev', 'sendmsg', 'sendfile'])(
  'neither an ignored signal nor a move shortens %s',
  async (call) => {
    const { mover, finish, child } = await startScene('blocked_transfer', call);
    await mover.leave();
    child.kill('SIGUSR1');
    await once(child.stdout, 'data');
    child.kill('SIGWINCH');
    expect(await mover.recall()).toMatchObject({ reason: 'it was called home' });
    child.kill('SIGWINCH');
    expect(await mover.leave()).toMatchObject({
      hasLeft: false,
      reason: 'it is in the middle of a large read or write',
    });
    await mover.ended();
    expect(await finish()).toEqual(['ready\nblocked\nright\n', 0, '']);
  },
);

test.each([
  ['mapped_file before', 'it can write to a file that it has mapped privately'],
  ['mapped_file after', 'it opened a file for writing that it has mapped privately'],
  ['absent_futexes', 'it made a system call that only works at home'],
  ['blocked_trap', 'a blocked SIGTRAP is pending'],
])('%s: the program runs at home, since %s', async (scene, reason) => {
  const { mover, finish } = await startScene(...scene.split(' '));
  await mover.leave();
  if (scene === 'blocked_trap') await mover.until(({ phase }) => phase === 'home');
  expect(await finish()).toEqual(right);
  expect(await mover.ended()).toMatchObject({ phase: 'home', reason });
});

test('an unprotected stay frees the memory at home before any trip', async () => {
  const { mover, pid } = await startScene('loop');
  const residentKb = (): number => Number(/RssAnon:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);
  const before = residentKb();
  await mover.leave({ protection: 'none' });
  expect(await mover.until(({ isProtected }) => !isProtected)).toMatchObject({ trips: 0 });
  expect(residentKb()).toBeLessThan(before / 10);
  await mover.recall();
});

test('a timer of CPU time fires, at home', async () => {
  const { mover, finish } = await startScene('cpu_timer');
  await mover.leave();
  expect(await mover.ended()).toMatchObject({ hasLeft: true, reason: 'a timer of its CPU time is about to fire' });
  expect(await finish()).toEqual(right);
});

test('a program that crashes while it is away dies of the same signal', async () => {
  const { mover, finish } = await startScene('crash');
  await mover.leave({ protection: 'none' });
  expect(await finish()).toEqual(['ready\n', 'SIGSEGV', '']);
  expect(await mover.ended()).toMatchObject({ hasLeft: true, phase: 'ended' });
});

test('a protected program goes on at home when its node is lost, and repeats no step', async () => {
  const { mover, finish } = await startScene('steps');
  for (let loss = 0; loss < 3; loss++) {
    await mover.leave();
    await mover.until(({ trips }) => trips > 2);
    mover.guest?.kill('SIGKILL');
    expect(await mover.ended()).toMatchObject({ phase: 'home', isNodeLost: true });
  }
  expect(await finish()).toEqual(right);
});

test('a program that is not protected is killed when its node is lost', async () => {
  const { mover, finish } = await startScene('steps');
  await mover.leave({ protection: 'none' });
  await mover.until(({ isProtected }) => !isProtected);
  mover.guest?.kill('SIGKILL');
  expect(await mover.ended()).toMatchObject({ phase: 'lost' });
  expect(await finish()).toEqual(['ready\n', 'SIGKILL', '']);
});

test('a program stays untouched if the two sides have different keys', async () => {
  const { mover, finish } = await startScene('identity');
  expect(await mover.leave({ key: '0'.repeat(128) })).toMatchObject({ phase: 'home', hasLeft: false });
  await mover.ended();
  expect(await finish()).toEqual(right);
});

test('the copy has no privileges, descriptors or files, and ps shows the original', async () => {
  const { mover, finish, pid } = await startScene('steps');
  const commandLine = readFileSync(`/proc/${pid}/cmdline`, 'utf8');
  await mover.leave({ protection: 'none' });
  await mover.until(({ isProtected, trips }) => !isProtected && trips > 2);
  const copy = copyOf(mover);
  expect(readFileSync(`${copy}/status`, 'utf8')).toMatch(/Uid:\t65534\t.*CapEff:\t0+\n.*Seccomp:\t2/s);
  expect(readdirSync(`${copy}/fd`)).toEqual([]);
  // The clocks' offsets and the recorded answers are in shared anonymous memory.
  expect(readFileSync(`${copy}/maps`, 'utf8').match(/.*\/.*/g)).toEqual([
    expect.stringMatching(/ r--s .* \/dev\/zero/),
    expect.stringMatching(/ rw-s .* \/dev\/zero/),
  ]);
  expect(readFileSync(`/proc/${pid}/cmdline`, 'utf8')).toBe(commandLine);
  expect(await finish()).toEqual(right);
});

test('a cut stay ends without the other node, and a protected program goes on', async () => {
  const { mover, finish } = await startScene('steps');
  await mover.leave();
  mover.guest?.kill('SIGSTOP');
  expect(await mover.cut()).toMatchObject({ phase: 'home', isNodeLost: true });
  expect(await finish()).toEqual(right);
});

test.each([
  ['gets its privileges', undefined, 0],
  ['gets no privileges in a sealed farm', 1000, 1000],
])('a set-user-ID program started after a stay %s', async (_, user, uid) => {
  const id = join(top, 'id');
  copyFileSync('/usr/bin/id', id);
  chmodSync(id, 0o4755);
  const { mover, finish } = await startScene('set_user_id', id);
  mover.user = user;
  expect(await mover.leave()).toMatchObject({ hasLeft: true });
  await mover.recall();
  expect(await finish()).toEqual([`ready\n${uid}\nright\n`, 0, '']);
});

test.each([
  ['has become another user', ['--reuid=1001', '--regid=1001']],
  ['has a second gid', ['--reuid=1000', '--rgid=1000', '--egid=42']],
  ['has a capability', ['--reuid=1000', '--regid=1000', '--inh-caps=+net_raw', '--ambient-caps=+net_raw']],
  ['hides its memory from its user', ['--reuid=1000', '--regid=1000'], 'undumpable'],
])('in a sealed farm, a program stays if it %s', async (_, rights, scene = 'identity') => {
  const child = spawn('setpriv', [...rights, '--clear-groups', '/usr/bin/python3', '-c', scenes, scene], { cwd: '/' });
  onTestFinished(() => void child.kill('SIGKILL'));
  await once(child.stdout, 'data');
  const mover = new Mover(program, top, child.pid ?? 0);
  mover.user = 1000;
  const reason = 'it has more rights than its user, and the farm is sealed';
  expect(await mover.leave()).toMatchObject({ phase: 'home', hasLeft: false, reason });
  await mover.ended();
  child.stdin.end();
  expect(await once(child, 'exit')).toEqual([0, null]);
});
