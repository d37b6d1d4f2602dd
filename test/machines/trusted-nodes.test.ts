// In a sealed farm, a process goes only to trusted nodes, or where its user sends it. Runs real agents on the host
// kernel. Node 1 is the home, node 2 claims to be idle whatever it runs, and node 3 is honest.
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import type { HpcJob } from '../../src/agent/hpc/info.ts';
import { itInLongForm } from '../support/long-form.ts';
import { type NativeNodes, startNativeNodes } from '../support/native-nodes.ts';
import type { SealState } from '../support/seal-server.ts';

const seal: SealState = {
  boots: { 1: 'one', 2: 'two', 3: 'three' },
  logins: { 1: [2001, 2002].map((uid) => ({ uid, gid: uid, groups: [] })) },
};
const asAnn = 'setpriv --reuid=2001 --regid=2001 --clear-groups';
const announce = 'mkdir "/tmp/pids/$$";';
const spins = `perl -e '${announce} 1 while 1'`;
const sleeps = `perl -e '${announce} sleep 1 while 1'`;
const patiently = { timeout: 90_000, interval: 300 };

let nodes: NativeNodes;
let firstEvent = 0;
const started = new Set<string>();

const logged = (name: string) => nodes.events.slice(firstEvent).filter(({ event }) => event === name);
/** Returns the nodes that have got a process in this test. */
const targets = () => [...new Set(logged('adoption.done').map((each) => each['to']))];
const show = async (pid: string): Promise<HpcJob> => JSON.parse(await nodes.run(`show ${pid}`));
const reaches = (pid: string, node: number) =>
  expect.poll(() => show(pid).then((job) => [job.node, job.goingTo]), patiently).toEqual([node, undefined]);
const sendGuests = (from: number, to: number) =>
  nodes.run(`exec 9<>/dev/tcp/127.0.0.${from}/7100; echo send-guests ${to} >&9; cat <&9`);

/** Returns what `why` lists as the nodes that may have a process. */
async function permitted(pid: string): Promise<string> {
  return /has named: (.*)/.exec((await show(pid)).saved.join('\n'))?.[1] ?? 'all';
}

/** Returns the next process that announces itself. */
async function nextPid(): Promise<string> {
  const find = async () => (await nodes.run('ls pids')).match(/\d+/g)?.find((pid) => !started.has(pid));
  await expect.poll(find, patiently).toBeDefined();
  const pid = (await find())!;
  started.add(pid);
  return pid;
}

function start(command: string): Promise<string> {
  nodes.start(`${asAnn} ${command}`);
  return nextPid();
}

function setServer(state: Partial<SealState>): void {
  writeFileSync(join(nodes.shared, 'seal.new'), JSON.stringify({ ...seal, ...state }));
  renameSync(join(nodes.shared, 'seal.new'), join(nodes.shared, 'seal.json'));
}

/** Waits until the home has heard of it. */
async function trust(trusted: 'all' | readonly number[]): Promise<void> {
  setServer({ trusted });
  const pid = await start(sleeps);
  await expect.poll(() => permitted(pid)).toBe(trusted === 'all' ? 'all' : trusted.join(', ') || 'none');
}

function useNodes(agents: 'asked' | 'balancing'): void {
  beforeAll(async () => {
    nodes = await startNativeNodes({ seal, count: 3, agents, visitSeconds: 0 });
    firstEvent = 0;
    await nodes.run('touch /run/claims-idle; mkdir -m 777 pids; echo > libmpi.so', 2);
  });
  afterEach(async ({ task }) => {
    if (task.result?.state === 'fail') console.error(nodes.events.slice(-15));
    await nodes.run('kill -KILL $(ls pids); rm -rf pids/* go always-on /run/memory-pressure');
    firstEvent = nodes.events.length;
  });
  afterAll(() => nodes?.end());
}

describe('a node that claims to be idle', { timeout: 240_000 }, () => {
  useNodes('balancing');

  /** Starts a batch, which the balancer would spread at once. */
  async function overload(prefix = '') {
    nodes.start(`for _ in 1 2 3; do ${asAnn} ${prefix}${spins} & done; wait`);
    return [await nextPid(), await nextPid(), await nextPid()] as const;
  }

  test('gets nothing from the balancer, unlike a trusted node, until all nodes are trusted', async () => {
    const [pid] = await overload();
    const reason = 'the farm is sealed, and no other node that is up is in trusted_nodes of farm.yaml';
    await expect.poll(async () => (await show(pid)).used, patiently).toBeGreaterThan(5000);
    expect(targets()).toEqual([]);
    expect((await show(pid)).holds).toEqual([reason]);
    expect(await nodes.run(`move ${pid} -1`)).toBe(`done: ${reason}\n`);
    expect(await nodes.run(`${asAnn} mosrun --wide=1 printenv FARM_WIDTH`)).toBe('1\n');

    await trust([3]);
    await expect.poll(targets, patiently).toContain(3);
    expect(targets()).toEqual([3]);
    expect(JSON.stringify(logged('adoption.failed'))).not.toContain('node 2');

    await trust('all');
    await expect.poll(targets, patiently).toContain(2);
    expect(Number(await nodes.run(`${asAnn} mosrun --wide=1 printenv FARM_WIDTH`))).toBeGreaterThan(1);
  });

  itInLongForm(
    'is not chosen by mosrun -b or migrate balance, whose choice lasts only as long as the trust',
    async () => {
      await trust([3]);
      const [pid] = await overload('nomig ');
      await expect.poll(() => nodes.run(`move ${pid} -1`), patiently).toBe('done\n');
      await trust([]);
      await reaches(pid, 1);
      await trust([3]);
      const placed = await start(`mosrun -b -L ${sleeps}`);
      await reaches(placed, 3);
      await trust([]);
      await reaches(placed, 1);
      expect(targets()).toEqual([3]);
    },
  );

  itInLongForm('gets nothing from a node that is short of memory, although it is always on', async () => {
    await trust([]);
    await nodes.run('touch /run/memory-pressure; echo 127.0.0.2 > always-on');
    const pid = await start(`mosrun --allow-unprotected ${spins}`);
    await expect.poll(async () => (await show(pid)).used, patiently).toBeGreaterThan(8000);
    await trust([3]);
    await expect.poll(() => show(pid), patiently).toMatchObject({ node: 3, protection: 'unprotected' });
    // The host is short of memory in turn, and its guest has only the home to go to.
    await nodes.run('rm /run/memory-pressure');
    await nodes.run('touch /run/memory-pressure', 3);
    await expect.poll(() => logged('adoption.returned'), patiently).not.toEqual([]);
    expect(targets()).toEqual([3]);
  });
});

describe('a node that is not trusted', { timeout: 120_000 }, () => {
  useNodes('asked');

  /** Returns a process that is on node 3 only because that is trusted. */
  async function onTrustedNode(program = sleeps): Promise<string> {
    await trust([3]);
    const pid = await start(program);
    expect(await nodes.run(`move ${pid} 2`)).toBe('done\n');
    await sendGuests(2, 3);
    await reaches(pid, 3);
    return pid;
  }

  test('gets the process whose user names it, until she names another', async () => {
    const pid = await start(sleeps);
    expect(await nodes.run(`move ${pid} 2; move ${pid} 3`)).toBe('done\ndone\n');
    // Root on the host names node 2.
    await sendGuests(3, 2);
    await reaches(pid, 1);
    expect(logged('adoption.done').map((each) => each['to'])).toEqual([2, 3]);
    expect(await permitted(pid)).toBe('3');
    await nodes.run(`move ${pid} 1`);
    expect(await permitted(pid)).toBe('none');
  });

  test('gets the later children of a job that names it, but not those of an ordinary process', async () => {
    const forks = (name: string) =>
      `perl -e '${announce} select undef, undef, undef, 0.05 until -e "${name}"; wait if fork; ${announce} 1 while 1'`;
    const plain = await start(forks('go'));
    expect(await nodes.run(`move ${plain} 2; touch go`)).toBe('done\n');
    expect(await permitted(await nextPid())).toBe('none');
    await start(`mosrun -2 ${forks('go-on')}`);
    await nodes.run('touch go-on');
    await reaches(await nextPid(), 2);
  });

  test("does not get another user's process with its parent", async () => {
    const child = `setpriv --reuid=2002 --regid=2002 --clear-groups ${spins}`;
    nodes.start(`${child} & until [ -e go ]; do sleep 0.05; done; exec ${asAnn} ${sleeps}`);
    const other = await nextPid();
    await expect.poll(async () => (await show(other)).used).toBeGreaterThan(200);
    await nodes.run('touch go');
    expect(await nodes.run(`move ${await nextPid()} 2`)).toContain(`nor named by the user of process ${other}`);
    expect(await show(other)).toMatchObject({ moves: 0 });
  });

  test('returns what it got while it was trusted, and keeps what was sent to it, also under the next agent', async () => {
    const pid = await onTrustedNode();
    const sent = await start(sleeps);
    expect(await nodes.run(`move ${sent} 3`)).toBe('done\n');
    await nodes.restart(1, 'SIGKILL');
    await trust([]);
    await reaches(pid, 1);
    expect((await show(pid)).saved).toContain('it came home from node 3: that node is not trusted');
    expect(await show(sent)).toMatchObject({ node: 3, moves: 1 });
  });

  itInLongForm('returns an unprotected process alive', async () => {
    const rank = 'open L, "/tmp/libmpi.so"; syscall 9, 0, 4096, 1, 2, fileno L, 0;';
    const pid = await onTrustedNode(`mosrun --allow-unprotected perl -e '${rank} ${announce} sleep 1 while 1'`);
    expect(await show(pid)).toMatchObject({ protection: 'unprotected' });
    await trust([]);
    await expect.poll(() => logged('adoption.returned').at(-1)?.['reason']).toBe('that node is not trusted');
    expect(logged('adoption.lost')).toEqual([]);
  });

  itInLongForm('is cut off from a protected process that it does not return', async () => {
    const pid = await onTrustedNode(spins);
    await nodes.run('echo 1 > /sys/fs/cgroup/farm-deputies/cgroup.freeze', 3);
    await trust([]);
    await reaches(pid, 1);
    const { used } = await show(pid);
    await expect.poll(async () => (await show(pid)).used).toBeGreaterThan(used);
  });
});
