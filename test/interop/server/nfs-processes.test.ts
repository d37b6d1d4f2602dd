// Tests killing the NFS workers of `farm serve`, singly and with their server. Runs in a network namespace with a
// loopback address per node.
import { type ChildProcess, execFileSync, fork, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { makeSmallImage } from '../../support/small-farm.ts';

const top = fileURLToPath(new URL('../../..', import.meta.url));
const command = join(top, 'bin', 'farm');
const lacking = process.getuid?.() === 0 ? undefined : 'root is needed';
if (lacking !== undefined && process.env['CI'] !== undefined)
  throw new Error(`the tests of the NFS processes cannot run: ${lacking}`);
const space = `fp${process.pid % 10_000}`;
const version = '0123456789ab';

let directory: string;
let server: ChildProcess | undefined;
let events: { readonly event: string }[] = [];

function inside(...args: readonly string[]): string {
  return execFileSync('ip', ['netns', 'exec', space, ...args], {
    encoding: 'utf8',
    timeout: 30_000,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
}

async function serve(node = process.execPath): Promise<ChildProcess> {
  const args = [
    'netns',
    'exec',
    space,
    node,
    command,
    '-C',
    directory,
    'serve',
    '--only',
    'nfs',
    '--log-format',
    'json',
  ];
  const child = spawn('ip', args, { stdio: ['ignore', 'pipe', 'inherit'] });
  events = [];
  await new Promise<void>((resolve, reject) => {
    createInterface({ input: child.stdout }).on('line', (line) => {
      const event = JSON.parse(line);
      events.push(event);
      if (event.event === 'serve.ready') resolve();
    });
    child.on('exit', (code) => reject(new Error(`farm serve ended with ${code}: ${JSON.stringify(events)}`)));
  });
  return child;
}

/** Resolves with the server's exit status. */
function stop(): Promise<number | null> {
  const ended = new Promise<number | null>((resolve) => server?.on('exit', resolve));
  server?.kill('SIGTERM');
  return ended;
}

/** Lists the server's NFS workers; it has other, short-lived children. `ip netns exec` keeps the pid. */
function nfsProcesses(): readonly number[] {
  const parent = server?.pid;
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name) && parentOf(Number(name)) === parent)
    .map(Number)
    .filter((pid) => procFile(pid, 'cmdline')?.includes('nfs-process.js'));
}

function parentOf(pid: number): number | undefined {
  const text = procFile(pid, 'stat');
  return text === undefined ? undefined : Number(text.slice(text.lastIndexOf(')') + 2).split(' ')[1]);
}

/** Returns undefined if the process has ended. */
function procFile(pid: number, name: string): string | undefined {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'latin1');
  } catch {
    return undefined;
  }
}

async function until(what: string, test: () => boolean): Promise<void> {
  for (let tries = 0; tries < 200; tries += 1) {
    if (test()) return;
    await delay(50);
  }
  throw new Error(`not within 10 s: ${what}`);
}

/** Replays the recording from both nodes' addresses and returns the call counts. */
function nodesRead(): { readonly operations: number; readonly failed: number; readonly clients: number } {
  const recording = join(directory, 'recording');
  writeFileSync(
    recording,
    'NFS recording 1\npath /\npath /etc/issue\npath /etc/hostname\nlookup 0 etc\nread 1 0 4096\nread 2 0 4096\ngetattr 1\nreaddirplus 0\n',
  );
  const args = [
    '--server',
    '10.11.0.1',
    '--path',
    `/debian-13/${version}`,
    '--recording',
    recording,
    '--clients',
    '10.11.0.11,10.11.0.12',
    '--privileged',
  ];
  const load = ['--connections', '4', '--depth', '2', '--boots', '20', '--warmup', '0', '--json'];
  return JSON.parse(inside(process.execPath, join(top, 'bench', 'nfs', 'load.mjs'), ...args, ...load));
}

const all = { operations: 400, failed: 0, clients: 2 };

describe.skipIf(lacking !== undefined)(`the NFS processes${lacking === undefined ? '' : ` (${lacking})`}`, () => {
  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'farm-processes-'));
    makeSmallImage(directory, version, ['usr', 'usr/lib', 'usr/bin']);
    mkdirSync(join(directory, 'state'), { mode: 0o700 });
    writeFileSync(join(directory, 'state', 'key'), `${'5a'.repeat(32)}\n`);
    const nodes = [
      '  n1: { id: 1, mac: "52:54:00:00:01:01", ip: 10.11.0.11 }',
      '  n2: { id: 2, mac: "52:54:00:00:01:02", ip: 10.11.0.12 }',
    ];
    const lines = [
      'name: lab',
      'nfs: { processes: 2 }',
      'sealed: false',
      'networks:',
      '  main: { interface: lo, address: 10.11.0.1/24 }',
      'nodes:',
      ...nodes,
    ];
    writeFileSync(join(directory, 'farm.yaml'), `${lines.join('\n')}\n`);
    execFileSync('ip', ['netns', 'add', space]);
    inside('ip', 'link', 'set', 'lo', 'up');
    inside('ip', 'address', 'add', '10.11.0.1/24', 'dev', 'lo');
    server = await serve();
  });

  afterAll(async () => {
    if (server !== undefined && server.exitCode === null) await stop();
    execFileSync('ip', ['netns', 'delete', space]);
    rmSync(directory, { recursive: true, force: true });
  });

  it('match the count in farm.yaml, and each node is served by one', () => {
    expect(nfsProcesses()).toHaveLength(2);
    expect(nodesRead()).toMatchObject(all);
  });

  it('also reply over UDP', () => {
    expect(inside('rpcinfo', '-n', '2049', '-u', '10.11.0.1', '100003', '3')).toContain('ready and waiting');
  });

  it('are restarted when killed, while new connections wait', async () => {
    const [killed] = nfsProcesses();
    if (killed === undefined) throw new Error('there is none');
    process.kill(killed, 'SIGKILL');
    await until('its end is noticed', () => events.some(({ event }) => event === 'nfs.process-ended'));
    expect(nodesRead()).toMatchObject(all);
    expect(nfsProcesses()).toHaveLength(2);
    expect(nfsProcesses()).not.toContain(killed);
  });

  it('leave no connection open that was on its way to them when they ended', async () => {
    const killed = nfsProcesses();
    for (const pid of killed) process.kill(pid, 'SIGSTOP');
    const connect = `for (let count = 0; count < 3; count += 1)
      net.connect({ port: 2049, host: '10.11.0.1', localAddress: '10.11.0.11' }).on('error', () => {}).resume();`;
    const client = spawn('ip', ['netns', 'exec', space, process.execPath, '-e', connect]);
    onTestFinished(() => void client.kill());
    const sockets = (...filter: readonly string[]) => inside('ss', '-Htn', ...filter, 'sport = 2049').trim();
    await until(
      'the server has accepted all',
      () => sockets('state', 'established').split('\n').length === 3 && /^LISTEN +0 /.test(sockets('-l')),
    );
    for (const pid of killed) process.kill(pid, 'SIGKILL');
    await until('all connections are closed', () => client.exitCode === 0);
    expect(nodesRead()).toMatchObject(all);
  }, 60_000);

  it('exit when the server is killed, and a new server works', async () => {
    const before = nfsProcesses();
    server?.kill('SIGKILL');
    server = await serve();
    await until('they ended', () => before.every((pid) => parentOf(pid) === undefined));
    expect(nodesRead()).toMatchObject(all);
  });

  it('exit without a stack trace when they reply to a server that has ended', async () => {
    const child = fork(join(top, 'dist/server/nfs-process.js'), {
      execArgv: [],
      serialization: 'advanced',
      stdio: ['ignore', 'inherit', 'pipe', 'ipc'],
    });
    child.send({ kind: 'disks' });
    await once(child, 'message');
    child.kill('SIGSTOP');
    child.send({ kind: 'disks' });
    child.disconnect();
    await once(child, 'disconnect');
    child.kill('SIGCONT');
    expect(await Promise.all([text(child.stderr!), once(child, 'exit')])).toEqual(['', [1, null]]);
  });

  it('all exit on server shutdown, even with a node connected', async () => {
    const before = nfsProcesses();
    const program =
      "require('net').connect({ host: '10.11.0.1', port: 2049, localAddress: '10.11.0.11' }, () => console.log('connected'))";
    const node = spawn('ip', ['netns', 'exec', space, process.execPath, '-e', program], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    await once(node.stdout, 'data');
    expect(await stop()).toBe(0);
    expect(before.map(parentOf)).toEqual([undefined, undefined]);
    server = await serve();
  });

  /** Stops the server, and starts it on a copy of Node.js, whose path it returns. */
  async function serveOnCopyOfNode(): Promise<string> {
    expect(await stop()).toBe(0);
    const node = join(directory, 'node');
    copyFileSync(process.execPath, node);
    server = await serve(node);
    return node;
  }

  it('are restarted, and farm.yaml is read, after an update has removed the running Node.js', async () => {
    rmSync(await serveOnCopyOfNode());
    for (const pid of nfsProcesses()) process.kill(pid, 'SIGKILL');
    await until('the end is noticed', () => events.some(({ event }) => event === 'nfs.process-ended'));
    expect(nodesRead()).toMatchObject(all);

    const addNode = /* sh */ '"$0" "$1" -C "$2" add-node 52:54:00:00:01:03 --ip 10.11.0.13 2>&1';
    expect(inside('sh', '-c', addNode, process.execPath, command, directory)).not.toContain('rejected');
  });

  it('that cannot be started are tried again, and do not keep the server from ending', async () => {
    const node = await serveOnCopyOfNode();
    const failedStarts = () => events.filter((event) => /cannot be started: .*EACCES/.test(JSON.stringify(event)));
    chmodSync(node, 0o644);
    for (const pid of nfsProcesses()) process.kill(pid, 'SIGKILL');
    await until('each start has failed twice', () => failedStarts().length >= 4);
    expect(await stop()).toBe(0);
    server = await serve();
  });
});
