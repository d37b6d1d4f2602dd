// A program depends on another node only with consent, and its user is told if farm kills it. Runs agents on the host
// kernel; spreading.test.ts cuts the power of a machine.
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { top } from '../support/farm-under-test.ts';
import { type NativeNodes, type NativeOptions, startNativeNodes } from '../support/native-nodes.ts';

let nodes: NativeNodes;

function useNodes(options: NativeOptions): void {
  beforeAll(async () => {
    nodes = await startNativeNodes(options);
    await nodes.run('echo > libmpi.so');
  });
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') console.error(nodes.events.slice(-12));
    await nodes.run('kill -KILL $(ls pids); rm -rf pids always-on /run/memory-pressure');
  });
  afterAll(() => nodes?.end());
}

/** Perl that makes a program look like an MPI rank, which cannot be protected. */
const rank = 'open L, "/tmp/libmpi.so"; syscall 9, 0, 4096, 1, 2, fileno L, 0;';
const announce = 'mkdir "/tmp/pids"; mkdir "/tmp/pids/$$";';
const patiently = { timeout: 60_000, interval: 200 };
const logged = (name: string) => nodes.events.filter(({ event }) => event === name);
const show = async (pid: string) => JSON.parse(await nodes.run(`show ${pid}`));
const killDeputies = (node: number) => nodes.run('echo 1 > /sys/fs/cgroup/farm-deputies/cgroup.kill', node);

/** Waits until that many programs have announced themselves. */
async function pids(count = 1): Promise<readonly [string, ...string[]]> {
  const list = async () => (await nodes.run('ls pids 2> /dev/null')).match(/\d+/g) ?? [];
  await expect.poll(list).toHaveLength(count);
  const [first = '', ...others] = await list();
  return [first, ...others];
}

describe('the balancer', { timeout: 180_000 }, () => {
  useNodes({ count: 3, agents: 'balancing', visitSeconds: 0 });

  test('sends what cannot be protected only to a node that is always on, and only while it is', async () => {
    nodes.start(`for n in 1 2 3; do perl -e '${rank} ${announce} 1 while 1' & done; wait`);
    const ranks = await pids(3);
    const places = async () => (await Promise.all(ranks.map(show))).map((job) => `${job.node} ${job.protection}`);
    await expect.poll(places, patiently).toEqual(Array(3).fill('1 needs-consent'));

    await nodes.run('echo 127.0.0.3 > always-on');
    await expect.poll(places, patiently).toContain('3 unprotected');
    await nodes.run('rm always-on');
    await expect.poll(places, patiently).toEqual(Array(3).fill('1 needs-consent'));
    expect(logged('adoption.done').filter((each) => each['to'] !== 3)).toEqual([]);
    expect(logged('adoption.failed').filter((each) => /MPI/.test(String(each['reason'])))).toHaveLength(3);
  });

  test('leaves a process at home once its protection has cost too much', async () => {
    // SIGUSR1 starts the loop. Each signal of its timer needs a checkpoint of the 16 MB that it has changed.
    const handlers = '$SIG{USR1} = sub { $began = 1 }; $SIG{ALRM} = sub { $rang = 1 };';
    const changes = 'vec($memory, 4096 * $_, 8)++ for 0 .. 4000;';
    const timer = '$rang = 0; syscall 38, 0, $soon = pack("q4", 0, 0, 0, 1e4), 0; 1 until $rang;';
    const loop = `while (1) { ${changes} ${timer} }`;
    nodes.start(`for n in 1 2; do perl -e '${handlers} ${announce} 1 until $began; ${loop}' & done; wait`);
    const both = await pids(2);
    const away = async () => (await Promise.all(both.map(show))).find((job) => job.protection === 'protected');
    await expect.poll(away, patiently).toBeDefined();
    const { pid } = await away();
    // Without the lock, the home might end the stay first, for what it costs there.
    await nodes.run(`lock ${pid}; kill -USR1 ${pid}`);
    await expect
      .poll(() => show(pid), patiently)
      .toMatchObject({
        atHome: true,
        protection: 'needs-consent',
        saved: expect.arrayContaining([expect.stringContaining('the checkpoints that protect it took too much time')]),
      });
  });

  // This test comes last, because the agent takes seconds to notice that the pressure has ended.
  test('moves a process for lack of memory only with consent', async () => {
    const before = logged('adoption.done').length;
    nodes.start(`touch /run/memory-pressure; perl -e '${announce} sleep 1 until -e "go$$"; 1 while 1'`);
    const [pid] = await pids();
    // Until the agent has sampled the pressure, it may move a busy process for its CPU time.
    await expect.poll(() => show(pid), patiently).toMatchObject({ protection: 'needs-consent' });
    await nodes.run(`touch go${pid}`);
    await expect.poll(() => show(pid), patiently).toMatchObject({ protection: 'needs-consent', holds: [] });
    await nodes.run('echo 127.0.0.2 > always-on');
    await expect.poll(() => show(pid), patiently).toMatchObject({ node: 2, protection: 'unprotected' });
    await expect.poll(() => logged('adoption.done')).toHaveLength(before + 1);
  });
});

describe('on request', { timeout: 90_000 }, () => {
  useNodes({});
  beforeAll(async () => {
    copyFileSync(join(top, 'templates/root/usr/lib/farm/notices'), join(nodes.shared, 'bin/notices'));
    expect(await nodes.run('mount -t tmpfs tmpfs /root; mount -t tmpfs -o mode=755 tmpfs /var/lib')).toBe('');
  });
  const sleeper = `perl -e '$0 = "a\\e[2J\\$(id)"; ${rank} ${announce} sleep 1000'`;
  const notice = (pid: string) => `your program a?[2J$(id) (${pid}) was killed: it ran on node 2: `;

  async function moved(): Promise<string> {
    const [pid] = await pids();
    expect(await nodes.run(`move ${pid} 2`)).toBe('done\n');
    return pid;
  }

  test('a process runs unprotected, also under the next agent, and its loss is told at its terminal', async () => {
    const terminal = nodes.start("exec script -qfec 'bash --norc --noediting -i' /dev/null");
    let screen = '';
    terminal.stdout.on('data', (chunk) => (screen += chunk));
    terminal.stdin.write(`${sleeper} &> /dev/null &\n`);
    const pid = await moved();
    await nodes.restart(1, 'SIGKILL');
    const { protection, saved } = await show(pid);
    expect([protection, saved.at(-1)]).toEqual([
      'unprotected',
      '  it is unprotected, because it was moved there on request',
    ]);
    await killDeputies(2);
    await expect.poll(() => screen).toContain(notice(pid));
    terminal.stdin.end('exit\n');
    expect(await nodes.run('HOME=/root notices')).toBe('');
  });

  test('an unprotected stay without a record of consent is ended', async () => {
    nodes.start(sleeper);
    const pid = await moved();
    await nodes.run(`sed -i 's/,"chosenNode":2//' /run/farm-agent/originals/1-${pid}-*/record`);
    await nodes.restart(1, 'SIGTERM');
    await expect.poll(() => show(pid)).toMatchObject({ atHome: true });
  });

  test.each([
    ['in her home directory', 'rw', '/root/.farm-notices'],
    ['on the node, if her home directory takes none', 'ro', '/var/lib/farm/notices/0'],
  ])('a user without a terminal finds a notice %s, once', async (_, mode, file) => {
    nodes.start(`mount -o remount,${mode} /root; ${sleeper}`);
    const pid = await moved();
    await killDeputies(1);
    await expect.poll(() => nodes.run(`find ${file} -perm 600 -size +0`)).toBe(`${file}\n`);
    expect(await nodes.run('setpriv --reuid=1000 notices')).toBe('');
    expect(await nodes.run('HOME=/root notices')).toContain(`${notice(pid)}its deputy was killed\n`);
    expect(await nodes.run('HOME=/root notices')).toBe('');
  });

  // The program sleeps by the time that it has a limit, so the home's kernel never signals it.
  test.each([
    ['by prlimit during a stay', 'prlimit -p $P --cpu=1:100'],
    ['by the program, which comes home for it,', 'kill -USR2 $P'],
    ['by prlimit after a stay', 'move $P 1; prlimit -p $P --cpu=1:100'],
  ])('a limit on CPU time that is set %s counts the time used away', async (name, setLimit) => {
    const handlers = '$SIG{USR1} = sub { $rests = 1 }; $SIG{XCPU} = sub { syswrite STDOUT, "XCPU\\n" };';
    const limitsItself = '$SIG{USR2} = sub { syscall 160, 0, $limit = pack "QQ", 1, 100 };';
    const readsClock = name.includes('after') ? 'times;' : '';
    const program = `${handlers} ${limitsItself} ${announce} sleep 1 until -e "go$$"; ${readsClock} 1 until $rests; sleep 1 while 1`;
    const ended = nodes.run(`perl -e '${program}' > said & wait $! 2> /dev/null; echo $?; cat said`);
    const pid = await moved();
    await nodes.run(`touch go${pid}`);
    await expect.poll(async () => (await show(pid)).used, patiently).toBeGreaterThan(1000);
    await nodes.run(`P=${pid}; kill -USR1 $P; ${setLimit}`);
    await expect.poll(() => nodes.run('cat said')).toContain('XCPU');
    expect(Number(await nodes.run(`prlimit -p ${pid} --cpu --noheadings -o SOFT`))).toBeGreaterThan(1);
    await nodes.run(`prlimit -p ${pid} --cpu=1:1`);
    expect(await ended).toMatch(/^137\n(XCPU\n)+$/);
  });
});
