// Tests the locks that a home holds for its jobs, as other programs see them through flock(1) and fcntl(2).
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { type NodeLockRequest, wholeFile } from '../../../src/agent/jobs/self-contained/locks/holders.ts';
import { HomeLocks } from '../../../src/agent/jobs/self-contained/locks/home-locks.ts';
import { randomRootAddress, rootAddressIn } from '../../../src/agent/jobs/self-contained/locks/root-addresses.ts';
import { serveLocks } from '../../../src/agent/jobs/self-contained/locks/service.ts';
import { hasNetwork, openSockets } from '../../../src/agent/mfs/network/private-network.ts';
import { run } from '../../../src/base/processes.ts';
import { FileHandles, handleFileId } from '../../../src/protocols/nfs/handles.ts';
import { fakeProgram } from '../../support/on-path.ts';

const handle = new FileHandles(Buffer.from('key')).encode({ owner: 1, generation: 1, object: 7 });
const root = '127.128.0.1';
const successor = '127.200.0.7';
let directory: string;
let file: string;
let identity: string;
let locks: HomeLocks;
let events: string[];

const start = (): HomeLocks =>
  new HomeLocks({
    directory,
    cgroup: directory,
    log: (_level, event) => events.push(event),
    locate: async () => ({ path: Buffer.from(file).toString('latin1'), identity, hasOneKindOfLock: false }),
  });
const asked = (changes: Partial<NodeLockRequest>): NodeLockRequest => ({
  node: 2,
  boot: 'first',
  root,
  svid: 0,
  handle: handle.toString('hex'),
  act: 'lock',
  exclusive: true,
  ...wholeFile,
  ...changes,
});
const act = async (changes: Partial<NodeLockRequest> = {}) => (await locks.act(asked(changes))).outcome;

/** Perl snippets with which another program tries a non-blocking lock. */
const flocks = (how: 1 | 2 = 2) => `flock L, ${how} | 4`;
const ranges = (byte: number) => `fcntl L, 6, $lock = pack "s x6 q q x8", 1, ${byte}, 1`;
const perl = (line: string) => [
  '-e',
  `open L, "+<", shift or die; ${line} or exit 75; syswrite STDOUT, "\\n"; <STDIN>`,
  file,
];
const isFree = (line: string): boolean => spawnSync('perl', perl(line)).status === 0;

async function holder(line: string): Promise<{ readonly pid: number; readonly end: () => Promise<unknown> }> {
  const child = spawn('perl', perl(line));
  await once(child.stdout, 'data');
  return { pid: child.pid ?? 0, end: () => child.stdin.end() && once(child, 'exit') };
}

const keeperPid = (): number =>
  Number(
    execFileSync('ss', ['-xlpH', 'src', join(directory, 'keeper')], { encoding: 'utf8' }).match(/pid=(\d+)/)?.[1] ?? 0,
  );

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'farm-locks-'));
  file = join(directory, 'a file\nfür locks');
  writeFileSync(file, '#!/bin/sh\n');
  const { dev, ino } = statSync(file, { bigint: true });
  [identity, events] = [`${dev}:${ino}`, []];
  locks = start();
});
afterEach(async () => {
  await locks.free(() => true);
  expect([isFree(flocks()), isFree(ranges(0))]).toEqual([true, true]);
  locks.close();
  await expect.poll(keeperPid).toBe(0);
  rmSync(directory, { recursive: true });
});

test('a whole-file lock blocks both flock and fcntl until the last holder releases it', async () => {
  expect([await act({ exclusive: false }), await act({ exclusive: false, node: 3 }), await act()]).toEqual([
    'granted',
    'granted',
    'denied',
  ]);
  await act({ act: 'unlock' });
  expect([isFree(flocks(1)), isFree(flocks()), isFree(ranges(5))]).toEqual([true, false, false]);
  expect([await act({ node: 3 }), isFree(flocks(1))]).toEqual(['granted', false]);
  await act({ act: 'unlock', node: 3 });
  expect([isFree(flocks()), isFree(ranges(5))]).toEqual([true, true]);
});

test.each([
  ['flock', flocks(1), ranges(5)],
  ['fcntl', ranges(5), flocks(1)],
])("a lock denied by a local program's %s leaves nothing behind", async (_, taken, other) => {
  await act({ node: 3, start: 0n, end: 0n, exclusive: false });
  const program = await holder(taken);
  expect([await act({ node: 3 }), isFree(other), isFree(ranges(0))]).toEqual(['denied', true, false]);
  await program.end();
  expect(await act({ node: 3 })).toBe('granted');
});

test('a lock test reports the conflicting lock, whether held by a local program or a job', async () => {
  const program = await holder(ranges(5));
  await act({ node: 3, start: 8n, end: 9n, exclusive: false });
  expect(await locks.act(asked({ act: 'test', end: 6n }))).toEqual({
    outcome: 'denied',
    conflict: { start: 5n, end: 5n, exclusive: true },
  });
  expect(await locks.act(asked({ act: 'test', start: 6n }))).toEqual({
    outcome: 'denied',
    conflict: { start: 8n, end: 9n, exclusive: false },
  });
  expect([await act({ act: 'test', start: 6n, exclusive: false }), isFree(ranges(6))]).toEqual(['granted', true]);
  await program.end();
});

test('only a job’s successor gets its lock, which survives the exit of either copy', async () => {
  for (const [ending, staying] of [
    [{}, { node: 3, root: successor }],
    [{ node: 3, root: successor }, {}],
  ]) {
    await act();
    expect(await act({ node: 3, root: successor })).toBe('denied');
    await locks.pass(2, { heir: successor, kept: [{ root, file: handleFileId(handle), start: 0n }], own: [] });
    expect([await act({ node: 3 }), await act({ node: 3, root: successor })]).toEqual(['denied', 'granted']);
    await act({ ...ending, act: 'unlock' });
    expect([isFree(flocks(1)), isFree(ranges(0))]).toEqual([false, false]);
    await act({ ...staying, act: 'unlock' });
  }
});

test('the successor of a job at home gets only the flock that the job holds', async () => {
  const job = await holder(flocks());
  const idle = await holder('1');
  await locks.pass(1, { heir: successor, kept: [], own: [{ pid: idle.pid, fd: 3 }] });
  expect(await act({ root: successor })).toBe('denied');
  await locks.pass(1, { heir: successor, kept: [], own: [{ pid: job.pid, fd: 3 }] });
  expect([await act(), await act({ root: successor })]).toEqual(['denied', 'granted']);
  await Promise.all([job.end(), idle.end()]);
  expect(isFree(flocks(1))).toBe(false);
  expect([await act({ root: successor, exclusive: false }), isFree(flocks(1)), isFree(flocks())]).toEqual([
    'granted',
    true,
    false,
  ]);
});

test('a script that is locked can still be run', async () => {
  chmodSync(file, 0o755);
  expect([await act(), spawnSync(file).status, isFree(flocks(1)), isFree(ranges(0))]).toEqual([
    'granted',
    0,
    false,
    false,
  ]);
});

test('a data file is locked against readers, even if its mode is executable', async () => {
  writeFileSync(file, 'data');
  chmodSync(file, 0o755);
  expect([await act(), isFree('fcntl L, 6, $lock = pack "x32"'), await act({ end: 9n })]).toEqual([
    'granted',
    false,
    'granted',
  ]);
});

test('a link or file that has replaced the original is not opened', async () => {
  renameSync(file, join(directory, 'moved'));
  symlinkSync('moved', file);
  expect(await act()).toBe('stale');
  rmSync(file);
  writeFileSync(file, '');
  expect(await act()).toBe('stale');
});

test('the next agent inherits all locks and frees unrecorded ones', async () => {
  const list = join(directory, 'locks.json');
  await act({ act: 'test' });
  const empty = readFileSync(list);
  await act();
  locks.close();
  locks = start();
  expect([await act({ node: 3 }), isFree(flocks())]).toEqual(['denied', false]);
  locks.close();
  writeFileSync(list, empty);
  locks = start();
  expect([await act({ node: 3 }), events]).toEqual(['granted', []]);
});

test('the death of the lock helper is logged, and locks can be acquired again', async () => {
  await act();
  process.kill(keeperPid(), 'SIGKILL');
  await expect.poll(() => act({ node: 3 })).toBe('granted');
  expect(events).toEqual(['locks.lost']);
});

test('locks are freed when their node reboots or is declared lost, not while it is merely silent', async () => {
  const timers: (() => void)[] = [];
  const call = async (node: number) =>
    node >= 4 ? Promise.reject(new Error('the link is down')) : { boot: node === 2 ? 'first' : 'second' };
  const link = {
    self: 1,
    call,
    answer: () => {},
    serve: () => {},
    open: () => Promise.reject(new Error('no streams')),
  };
  for (const node of [2, 3, 4, 5]) await act({ node, exclusive: false });
  serveLocks(
    { self: 1, link, now: () => 0, every: (_, run) => timers.push(run), log: () => {} },
    { locks, boot: 'home', isGone: (node) => node === 5 },
  );
  timers.shift()?.();
  await expect.poll(() => locks.holders().map(({ node }) => node)).toEqual([2, 4]);
});

test("the job roots' network routes each address to the agent with that source address, and outlives the agent", async () => {
  const network = join(directory, 'network');
  for (const wasMade of [false, true]) {
    expect(hasNetwork(network)).toBe(wasMade);
    const address = randomRootAddress();
    const callers = new Set<string | undefined>();
    const { listener, datagrams } = await openSockets(
      network,
      (socket) => callers.add(socket.remoteAddress) && socket.destroy(),
    );
    execFileSync('nsenter', [`--net=${network}`, 'bash', '-c', `: > /dev/tcp/${address}/111`]);
    await expect.poll(() => [...callers]).toEqual([address]);
    expect(rootAddressIn(`vers=3,mountaddr=127.0.0.1,addr=${address}`)).toBe(address);
    for (const each of [listener, datagrams]) each.close();
  }
  // A client that keeps retrying, as the kernel does while no agent is running, is served immediately.
  const eager =
    'use Socket; do { socket S, 2, 1, 0 } until connect S, pack_sockaddr_in(111, inet_aton "127.128.0.1"); print <S>';
  const heard = run('nsenter', [`--net=${network}`, 'perl', '-e', eager], { signal: AbortSignal.timeout(30_000) });
  const { listener, datagrams } = await openSockets(network, (socket) => socket.end('served'));
  expect(String(await heard)).toBe('served');
  for (const each of [listener, datagrams]) each.close();
  execFileSync('umount', [network]);
});

test.for([
  {
    fault: 'is too slow',
    script: 'setTimeout(() => {}, 60_000)',
    timeoutMs: 100,
    message: "the network namespace for the agent's mounts was not ready within 0.1 s",
    hint: 'the node may be overloaded, so try again',
  },
  {
    fault: 'ends without a word',
    script: 'process.exit(3)',
    timeoutMs: 30_000,
    message: "the network namespace for the agent's mounts cannot be created: its helper ended with 3",
    hint: 'it needs root, Perl, and a kernel with network namespaces',
  },
])(
  "a node says so if the helper for the job roots' network $fault, and the next attempt works",
  async ({ script, timeoutMs, message, hint }) => {
    const network = join(directory, 'network');
    // The helper is a Perl program. A stand-in for Perl fails in the same way on a fast host and on a slow one.
    const standIn = fakeProgram('perl', script);
    const failed = openSockets(network, (socket) => socket.destroy(), timeoutMs).finally(standIn.remove);
    await expect(failed).rejects.toMatchObject({ code: 'root.network', message, hint });

    const { listener, datagrams } = await openSockets(network, (socket) => socket.destroy());
    expect(listener.address()).toMatchObject({ port: 111 });
    for (const each of [listener, datagrams]) each.close();
    execFileSync('umount', [network]);
  },
);
