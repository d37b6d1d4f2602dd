// Runs one node of the migration benchmark: link, job engine and migration driver, without balancer, deputies or /mfs.
// Reads JSON commands from stdin and replies with one JSON line each.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, rmSync } from 'node:fs';
import { connect, createServer, type Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';
import type { ThisNode } from '../../src/agent/jobs/node/this-node.ts';
import { startJobEngine } from '../../src/agent/jobs/self-contained/criu/engine.ts';
import { Hosting } from '../../src/agent/jobs/self-contained/job/hosting.ts';
import type { Attach, AttachedStreams } from '../../src/agent/jobs/self-contained/job/types.ts';
import { MigrationDriver } from '../../src/agent/jobs/self-contained/migration/driver.ts';
import type { MigrationStats } from '../../src/agent/jobs/self-contained/migration/outgoing-migration.ts';
import { openTrust } from '../../src/agent/sealed/peer-trust.ts';
import { ipv4 } from '../../src/base/addresses.ts';
import { startLink } from '../../src/cluster/link/tls-link.ts';
import { defaultJobOptions, initialJobMetadata } from '../../src/cluster/messages/job-metadata.ts';
import type { JobSpec } from '../../src/cluster/messages/job-spec.ts';

/** Arguments: the number of this node, 1 or 2; the addresses of both nodes; a cgroup. */
const [id = '1', first = '', second = '', cgroups = ''] = process.argv.slice(2);
const self = Number(id);
const [own, peer] = self === 1 ? [first, second] : [second, first];
const addresses = new Map([first, second].map((address, index) => [index + 1, ipv4(address)]));
const peerPort = 7000;
/** Differs from the agent's port, since an agent may be running on the node. */
const linkPort = 7001;
const peerImages = '/run/peer-images';
/** MB/s of TCP payload. */
const gigabit = 118;
const now = () => performance.now();
const log = (_level: string, event: string, fields: object = {}): void =>
  void process.stderr.write(`${self} ${event} ${JSON.stringify(fields)}\n`);

const link = await startLink({
  self: { id: self, address: ipv4(own) },
  map: () => ({ addresses, ids: new Map([...addresses].map(([node, address]) => [address, node])) }),
  keys: () => [Buffer.from('k'.repeat(64))],
  port: linkPort,
  refuse: (reason, from, why) => log('warn', 'refused', { reason, from, why }),
  log,
});
const engine = await startJobEngine({
  log,
  rootOf: async () => '/',
  directory: `/run/jobs-${self}`,
  cgroups: `${cgroups}/node-${self}`,
});
let moved: (figures: MigrationStats | undefined) => void = () => {};
let precopy = true;
const nowhere = { input: 0, inputEnded: false, output: 0, errors: 0 };
const silent: AttachedStreams = {
  over: Promise.resolve(),
  pause() {},
  pausedPositions: () => nowhere,
  unpause() {},
  delivered: async () => {},
  detach: async () => nowhere,
  resume() {},
  release() {},
  leave: async () => {},
};
const versions = { agent: '0', kernel: '0', criu: '0', image: '', features: [] };
const node: ThisNode = {
  self,
  link,
  versions,
  trust: openTrust,
  now,
  log,
  member: () => undefined,
  others: () => [],
  after() {},
  every() {},
  notifyKilled() {},
};
const attach: Attach = (job) => {
  job.output.resume();
  job.errors?.resume();
  return silent;
};
const hosting = new Hosting(node, engine, attach, () => false);
const { jobs } = hosting;
hosting.onChange((job) => (jobs.get(job)?.failure === undefined ? undefined : moved(undefined)));
const driver = new MigrationDriver(node, hosting, {
  incarnation: Date.now(),
  verdict: () => undefined,
  precopy: () => precopy,
  onMoved: (figures) => moved(figures),
});
setInterval(() => void driver.round(), 1000).unref();

/** Pre-copy needs the kernel's dirty page tracking. */
const hasDirtyTracking = await run('criu', ['check', '--feature', 'mem_dirty_track']).then(
  () => true,
  () => false,
);

let count = 0;

function specOf(args: readonly string[]): JobSpec {
  count += 1;
  const nobody = { uid: 0, gid: 0, groups: [], umask: 0o22, niceness: 0, limits: [] };
  const place = { directory: '/tmp', mounts: ['/tmp'], image: '', environment: ['PATH=/usr/bin:/bin'] };
  const rest = {
    home: 1,
    hostname: 'bench',
    deputy: count,
    name: undefined,
    streams: 'merged',
    window: undefined,
  } as const;
  return { id: `${self}-${count}-${Math.round(Date.now() / 1000)}`, args, ...nobody, ...place, ...rest };
}

async function progress(file: string): Promise<string> {
  for (;;) {
    try {
      const text = readFileSync(file, 'utf8');
      if (text.startsWith('rate')) return text.trim();
    } catch {
      // not yet
    }
    await delay(100);
  }
}

type Order = { readonly what: string; readonly words: readonly string[] };

/** Command handlers, each returning its reply. */
const commands: Readonly<Record<string, (...words: string[]) => Promise<object>>> = {
  /** Starts a migratable job. Arguments: MiB, kind, MB/s. */
  async start(...words) {
    const file = `/tmp/progress-${self}`;
    rmSync(file, { force: true });
    const spec = specOf(['perl', '/tmp/job.pl', ...words, file]);
    const job = await engine.start(spec);
    hosting.take(job, undefined, initialJobMetadata(defaultJobOptions));
    const rate = await progress(file);
    const mine = jobs.get(spec.id);
    if (mine !== undefined) mine.memory = (await job.usage()).memory;
    return { job: spec.id, rate };
  },
  async move(withPrecopy = 'yes') {
    const [job = ''] = jobs.keys();
    precopy = withPrecopy === 'yes';
    const done = new Promise<MigrationStats | undefined>((resolve) => {
      moved = resolve;
    });
    const machine = { id: self, cpus: 1, speed: 1, wanted: 0, memory: { total: 2 ** 31, usable: 2 ** 30 } };
    const bytes = jobs.get(job)?.memory ?? 0;
    const offered = {
      job: { id: job, home: 1, cpu: 1, memory: bytes, traffic: { node: 1, ratio: 0 } },
      source: machine,
      reason: 'cost',
      nodes: 2,
    } as const;
    if (!driver.offer(3 - self, offered)) throw new Error('the offer was not made');
    const figures = await done;
    if (figures === undefined) throw new Error(jobs.get(job)?.failure ?? 'it stayed');
    return figures;
  },
  async end(everywhere = 'yes') {
    if (everywhere === 'yes') await (await askPeer('end')).scanLogLine('done');
    for (const { job } of jobs.values()) {
      await job.signal('SIGKILL');
      await job.ended;
    }
    return {};
  },
  /** Measures plain TCP throughput. */
  async link(megabytes) {
    const { socket, scanLogLine } = await askPeer('link');
    const piece = Buffer.alloc(256 * 1024, 'x');
    const began = now();
    for (let left = Number(megabytes) * 1e6; left > 0; left -= piece.length)
      if (!socket.write(piece)) await once(socket, 'drain');
    socket.end();
    await scanLogLine('done');
    return { ms: now() - began };
  },
  /**
   * Measures one size with every method, and the link before and after. Arguments: MiB, kind, and MB/s or `part` (10
   * MB/s scaled from Gigabit Ethernet to this link).
   */
  async compare(size = '', kind = '', rate = '') {
    const megabytes = Math.min(256, Math.max(32, Number(size)));
    const before = megabytes / (await timed('link', megabytes));
    const writes = rate === 'part' ? (before * 1000 * 10) / gigabit : Number(rate);
    const words = [size, kind, writes.toFixed(2)];
    const ways: Record<string, object | undefined> = {};
    for (const way of ['yes', 'no'] as const) {
      if (way === 'yes' && !hasDirtyTracking) continue;
      const begun = await asked('start', ...words);
      ways[way === 'yes' ? 'precopy' : 'plain'] = { ...begun, ...(await asked('move', way)) };
      await asked('end');
    }
    const byHand = await asked('peer', ...words);
    const after = megabytes / (await timed('link', megabytes));
    return { size: Number(size), kind, writes, link: [before * 1000, after * 1000], ...ways, byHand };
  },
  /** Baseline without farm: criu dump, tar over plain TCP, criu restore. Arguments: MiB, kind, MB/s. */
  async peer(...words) {
    const file = `/tmp/peer-${self}`;
    rmSync(file, { force: true });
    rmSync(peerImages, { recursive: true, force: true });
    mkdirSync(peerImages);
    const job = spawn('setsid', ['perl', '/tmp/job.pl', ...words, file], { stdio: 'ignore', cwd: '/' });
    await progress(file);
    const { socket, scanLogLine } = await askPeer('move');
    const began = now();
    await run('criu', [
      'dump',
      '-t',
      String(job.pid),
      '-D',
      peerImages,
      '--manage-cgroups=ignore',
      '--network-lock',
      'skip',
      '-v1',
      '-o',
      'dump.log',
    ]);
    const dumped = now() - began;
    const tar = spawn('tar', ['-c', '-C', peerImages, '.'], { stdio: ['ignore', 'pipe', 'inherit'] });
    tar.stdout.pipe(socket);
    await scanLogLine('received');
    const received = now() - began;
    await scanLogLine('done');
    const total = now() - began;
    rmSync(peerImages, { recursive: true, force: true });
    return { total, dumped, received };
  },
};

function asked(what: string, ...words: string[]): Promise<object> {
  const order = commands[what];
  if (order === undefined) throw new Error(`no order ${what}`);
  return order(...words);
}

async function timed(what: string, megabytes: number): Promise<number> {
  const began = now();
  await asked(what, String(megabytes));
  return now() - began;
}

async function run(program: string, args: readonly string[]): Promise<void> {
  const child = spawn(program, args, { stdio: ['ignore', 'ignore', 'inherit'] });
  const [status] = await once(child, 'exit');
  if (status !== 0) throw new Error(`${program} ${args[0]} ended with ${status}`);
}

async function askPeer(kind: string): Promise<{ readonly socket: Socket; scanLogLine(word: string): Promise<void> }> {
  const socket = connect({ host: peer, port: peerPort, allowHalfOpen: true, noDelay: true });
  await once(socket, 'connect');
  const lines = createInterface({ input: socket })[Symbol.asyncIterator]();
  const hear = async (word: string): Promise<void> => {
    const { value } = await lines.next();
    if (value !== word) throw new Error(`${word} was awaited, but: ${value}`);
  };
  socket.write(kind);
  await hear('ready');
  return { socket, scanLogLine: hear };
}

async function servePeer(socket: Socket): Promise<void> {
  const [kind] = await once(socket, 'data');
  socket.write('ready\n');
  if (String(kind) === 'end') {
    await asked('end', 'no');
    socket.end('done\n');
    return;
  }
  if (String(kind) === 'link') {
    for await (const chunk of socket.iterator({ destroyOnReturn: false })) void chunk;
    socket.end('done\n');
    return;
  }
  rmSync(peerImages, { recursive: true, force: true });
  mkdirSync(peerImages);
  const tar = spawn('tar', ['-x', '-C', peerImages], { stdio: ['pipe', 'ignore', 'inherit'] });
  socket.pipe(tar.stdin);
  await once(tar, 'exit');
  socket.write('received\n');
  await run('criu', [
    'restore',
    '-d',
    '-D',
    peerImages,
    '--manage-cgroups=ignore',
    '--pidfile',
    '/run/peer.pid',
    '-v1',
    '-o',
    'restore.log',
  ]);
  socket.end('done\n');
  process.kill(Number(readFileSync('/run/peer.pid', 'utf8')), 'SIGKILL');
  rmSync(peerImages, { recursive: true, force: true });
  rmSync('/run/peer.pid', { force: true });
}

const server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
  socket.on('error', () => {});
  servePeer(socket).catch((error: unknown) => socket.end(`failed ${String(error)}\n`));
});
// The peer connects as soon as this node reports ready.
await once(server.listen(peerPort, own), 'listening');

const answer = (value: object): void => void process.stdout.write(`${JSON.stringify(value)}\n`);
answer({ ready: true });
for await (const line of createInterface({ input: process.stdin })) {
  const { what, words } = JSON.parse(line) as Order;
  try {
    answer(await asked(what, ...words));
  } catch (error) {
    answer({ error: String(error) });
  }
}
await asked('end', 'no');
process.exit(0);
