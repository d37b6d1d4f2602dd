// Nodes in network namespaces download or stream a file from farm serve and from each other, with the real farm-pack,
// compiled with sanitizers. A busy host can make any peer lose a race, so no test demands that a peer has sent all.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { hash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { initFarm } from '../../../src/config/edit/init-farm.ts';
import { pieceBytes, pieceList } from '../../../src/image/boot/pieces.ts';
import { command } from '../../support/farm-under-test.ts';
import { bundle, inside, ip, makeSpaces, removeNamespaces, ServiceProcess } from '../support/namespaces.ts';
import { StreamReader } from './stream-reader.ts';

const top = mkdtempSync(join(tmpdir(), 'farm-peers-'));
const program = join(top, 'farm-pack');
const wrongPeer = join(top, 'wrong-peer.mjs');
const directory = join(top, 'farm');
const server = `peers-${process.pid}`;
const numbers = [1, 2, 3, 4];
const pc = (number: number): string => `${server}-${number}`;
let serve: ChildProcess;
let packs = 0;

beforeAll(async () => {
  const { compileC } = await import(join(import.meta.dirname, '../../../scripts/compile-c.mjs'));
  const flags = ['-O1', '-g', '-Werror', '-fsanitize=address,undefined', '-fno-sanitize-recover=all'];
  expect(compileC('pack', program, flags)).toBeUndefined();
  await bundle(new URL('wrong-peer.ts', import.meta.url), wrongPeer);
  makeSpaces([server, ...numbers.map(pc)]);
  ip('-n', server, 'link', 'add', 'br0', 'up', 'type', 'bridge');
  ip('-n', server, 'address', 'add', '10.11.0.1/24', 'dev', 'br0');
  for (const number of numbers) {
    ip('-n', server, 'link', 'add', `pc${number}`, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', pc(number));
    ip('-n', server, 'link', 'set', `pc${number}`, 'master', 'br0', 'up');
    ip('-n', pc(number), 'address', 'add', `10.11.0.1${number}/24`, 'dev', 'eth0');
    ip('-n', pc(number), 'link', 'set', 'eth0', 'up');
  }
  initFarm(directory, { interface: 'br0', address: '10.11.0.1/24', switches: { sealed: false } }, []);
  const nodes = numbers.map((n) => `  n${n}: { id: ${n}, mac: "52:54:00:00:00:0${n}", ip: 10.11.0.1${n} }\n`);
  const network = 'sealed: false\nnetworks:\n  main: { interface: br0, address: 10.11.0.1/24 }';
  writeFileSync(join(directory, 'farm.yaml'), `name: lab\n${network}\nnodes:\n${nodes.join('')}`);
  await startServer();
});

async function startServer(): Promise<void> {
  const args = ['netns', 'exec', server, process.execPath, command, '-C', directory, 'serve', '--only', 'http'];
  serve = spawn('ip', args, { stdio: 'ignore' });
  await vi.waitFor(async () => expect(await inside(pc(1), 'curl', ['-s', '10.11.0.1/healthz'])).toMatch(/^ok/), 60_000);
}

async function stopServer(): Promise<void> {
  serve.kill('SIGKILL');
  await once(serve, 'exit');
}

afterAll(async () => {
  await stopServer();
  removeNamespaces([server, ...numbers.map(pc)]);
  rmSync(top, { recursive: true });
});

function processesOf(number: number): number[] {
  return (execFileSync('ip', ['netns', 'pids', pc(number)], { encoding: 'utf8' }).match(/\d+/g) ?? []).map(Number);
}

/** Publishes a pack of its own for each test, and ends the processes that still serve it afterwards. */
async function newPack(size = 3_000_001) {
  const path = `images/debian-13/${String(++packs).padStart(12, '0')}/boot.pack`;
  const file = join(directory, path);
  const url = `http://10.11.0.1/${path}`;
  const bytes = randomBytes(size);
  mkdirSync(join(file, '..'), { recursive: true });
  writeFileSync(file, bytes);
  writeFileSync(`${file}.pieces`, await pieceList(file));
  onTestFinished(async () => {
    for (const pid of numbers.flatMap(processesOf)) process.kill(pid);
    await vi.waitFor(() => expect(numbers.flatMap(processesOf)).toEqual([]), 10_000);
  });
  /** Returns the messages and status of farm-pack, and whether its output is the pack. */
  async function get(number: number, to: 'stdout' | 'file' = 'stdout'): Promise<[string, boolean]> {
    const output = join(top, `output-${number}`);
    const script = to === 'file' ? /* sh */ '"$0" get "$1" "$2" "$3"' : /* sh */ '"$0" get "$1" "$2" > "$3"';
    const said = await inside(pc(number), 'sh', ['-c', script, program, url, `${file}.pieces`, output]);
    return [said.replace(/\n+/g, '\n').trim(), readFileSync(output).equals(bytes)];
  }
  const stream = (number: number): StreamReader =>
    new StreamReader(['ip', 'netns', 'exec', pc(number), program, 'stream', url, `${file}.pieces`, '-']);
  return { file, url, path, bytes, get, stream };
}

const fromServer = 'boot.pack: 0.0 MB from peers, 3.0 MB from the server\nstatus 0';

/** Returns the megabytes of a farm-pack's last message. */
function shares(said: string): { readonly peers: number; readonly server: number } {
  const [, peers, server] = /([\d.]+) MB from peers, ([\d.]+) MB from the server/.exec(said) ?? [];
  return { peers: Number(peers), server: Number(server) };
}

test.each(['stdout', 'file'] as const)(
  'the first node takes the file from the server, and others from it (%s)',
  async (to) => {
    const { get } = await newPack(12_000_001);
    expect(await get(1, to)).toEqual([fromServer.replace('3.0', '12.0'), true]);
    const results = [await get(2, to), ...(await Promise.all([get(3, to), get(4, to)]))];
    expect(results.map(([, isRight]) => isRight)).toEqual([true, true, true]);
    expect(Math.max(...results.map(([said]) => shares(said).peers))).toBeGreaterThan(1);
  },
);

test('a node that has gone is passed over', async () => {
  const { get } = await newPack();
  await get(1);
  for (const pid of processesOf(1)) process.kill(pid);
  await vi.waitFor(() => expect(processesOf(1)).toEqual([]), 10_000);
  expect(await get(2)).toEqual([fromServer, true]);
});

/** Reads the file again and again in new readers until one says this, since a busy host may connect too late. */
async function expectVerdict(pack: Awaited<ReturnType<typeof newPack>>, verdict: string): Promise<void> {
  await vi.waitFor(
    async () => {
      const reader = pack.stream(2);
      const isRight = (await reader.readAll(pack.bytes.length)).equals(pack.bytes);
      const said = await reader.end();
      expect.soft(isRight).toBe(true);
      expect(said.match(/^avoiding.*/gm)).toEqual([`avoiding the peer 10.11.0.11: ${verdict}`]);
    },
    { timeout: 60_000 },
  );
}

test.each([
  ['wrong', 'it sent wrong bytes'],
  ['confused', 'it sent wrong bytes'],
  ['silent', 'the server is faster'],
])('a peer that is %s is avoided once, and every byte is right', async (mode, reason) => {
  const pack = await newPack();
  const peer = new ServiceProcess(pc(1), wrongPeer, [mode, pack.url, pack.file]);
  await peer.heard('announced');
  await expectVerdict(pack, reason);
  await peer.end();
});

test('a piece that is damaged on the server does not keep a node waiting for a peer that hangs', async () => {
  const { url, file, bytes, stream } = await newPack();
  const peer = new ServiceProcess(pc(1), wrongPeer, ['silent', url, file]);
  await peer.heard('announced');
  writeFileSync(file, Buffer.from(bytes).fill(0, 2_000_000, 2_000_010));
  const reader = stream(2);
  for (const offset of [0, 500_000]) await reader.read(offset, 512);
  const damaged = reader.read(2_000_000, 512);
  await vi.waitFor(() => expect(reader.said).toContain('it sent wrong bytes; reads wait'), 30_000);
  expect(await reader.read(2_900_000, 512)).toEqual(bytes.subarray(2_900_000, 2_900_512));
  writeFileSync(file, bytes);
  expect(await damaged).toEqual(bytes.subarray(2_000_000, 2_000_512));
  await reader.end();
  await peer.end();
});

/** Limits what a NIC sends, until the test ends. */
function slowDown(space: string, nic: string, megabits: number): void {
  const tc = (words: string): void => void execFileSync('tc', ['-n', space, 'qdisc', ...words.split(' ')]);
  tc(`add dev ${nic} root tbf rate ${megabits}mbit burst 16k latency 50ms`);
  onTestFinished(() => tc(`del dev ${nic} root`));
}

test('a node leaves a peer with 10 Mbit/s for the server', async () => {
  const pack = await newPack(6_000_001);
  await pack.get(1);
  slowDown(pc(1), 'eth0', 10);
  await expectVerdict(pack, 'the server is faster');
});

test('a switch that isolates its ports sends every node to the server', async () => {
  const { get } = await newPack();
  const isolate = (state: string): void => {
    for (const port of ['pc1', 'pc2']) ip('-n', server, 'link', 'set', port, 'type', 'bridge_slave', 'isolated', state);
  };
  isolate('on');
  onTestFinished(() => isolate('off'));
  expect([await get(1), await get(2)]).toEqual(Array(2).fill([fromServer, true]));
});

test('a file that is damaged on the server is refused', async () => {
  const { get, file, path } = await newPack();
  writeFileSync(file, Buffer.alloc(3_000_001));
  expect(await get(1)).toEqual([`cannot get /${path} from the server: it sent wrong bytes\nstatus 1`, false]);
  expect(processesOf(1)).toEqual([]);
});

/** Returns the greeting for a file, in hex. */
function idOf(file: string): string {
  return hash('blake2b512', readFileSync(`${file}.pieces`)).slice(0, 16);
}

test('a node sends all pieces in the order of their requests, although others have stopped reading theirs', async () => {
  const { get, file, bytes } = await newPack();
  await get(1);
  slowDown(pc(1), 'eth0', 100);
  const pieces = Array.from({ length: 40 }, (_, piece) => Buffer.from([0, 0, 0, piece]));
  const input = Buffer.concat([Buffer.from(idOf(file), 'hex'), ...pieces]);
  const client = (number: number, then: string): string[] => {
    const script = /* bash */ 'exec 3<>/dev/tcp/10.11.0.11/614; cat >&3; eval "$0" <&3';
    return ['netns', 'exec', pc(number), 'bash', '-c', script, then];
  };
  for (const number of [2, 3]) {
    const stuck = spawn('ip', client(number, 'head -c 12; exec sleep 60'));
    stuck.stdin.end(input);
    await once(stuck.stdout, 'data');
  }
  const replies = pieces.flatMap((word, piece) => [word, bytes.subarray(piece * pieceBytes, (piece + 1) * pieceBytes)]);
  const expected = Buffer.concat([input.subarray(0, 8), ...replies]);
  const got = execFileSync('ip', client(4, `timeout 10 head -c ${expected.length}`), { input, maxBuffer: 2 ** 22 });
  expect(got.equals(expected)).toBe(true);
});

test('a node serves its file without privileges, and ends a connection that asks for anything else', async () => {
  const { get, file, bytes } = await newPack();
  await get(1);
  const [pid] = processesOf(1);
  expect(readFileSync(`/proc/${pid}/status`, 'utf8')).toMatch(/^Uid:(\t65534){4}$/m);
  const id = idOf(file);
  /** Returns the reply up to its end, or to the length of a greeting and a piece. */
  const ask = (hex: string): Buffer => {
    const script = /* bash */ 'exec 3<>/dev/tcp/10.11.0.11/614; cat >&3; head -c "$0" <&3 2>/dev/null || true';
    const args = ['netns', 'exec', pc(2), 'bash', '-c', script, String(12 + pieceBytes)];
    return execFileSync('ip', args, { input: Buffer.from(hex, 'hex') });
  };
  expect(ask('0123456789abcdef00000001')).toHaveLength(0);
  for (const number of ['0000002e', '7fffffff', 'ffffffff']) expect(ask(id + number).toString('hex')).toBe(id);
  expect(
    ask(`${id}00000001`)
      .subarray(12)
      .equals(bytes.subarray(pieceBytes, 2 * pieceBytes)),
  ).toBe(true);
});

test('a stream fetches only what is read, at any offset, and refuses a read beyond the end', async () => {
  const { stream, bytes } = await newPack(20_000_001);
  const reader = stream(1);
  const ranges = [
    [20_000_000, 1],
    [0, 512],
    [pieceBytes - 1, 2],
    [5_000_000, 1_000_000],
    [5_500_000, 4096],
  ] as const;
  const got = await Promise.all(ranges.map(([offset, length]) => reader.read(offset, length)));
  expect(ranges.map(([offset, length], at) => got[at]?.equals(bytes.subarray(offset, offset + length)))).not.toContain(
    false,
  );
  await expect(reader.read(20_000_000, 2)).rejects.toThrow('error 22');
  expect(shares(await reader.end()).server).toBeLessThan(2);
});

test('nodes that stream together get right bytes while one of them is switched off', async () => {
  const { stream, bytes } = await newPack(12_000_001);
  const readers = numbers.map(stream);
  await Promise.all(readers.map((reader) => reader.read(0, 512)));
  await Promise.all(readers.map((reader) => reader.readAll(4_000_000)));
  ip('-n', server, 'link', 'set', 'pc4', 'down');
  onTestFinished(() => void ip('-n', server, 'link', 'set', 'pc4', 'up'));
  const copies = await Promise.all(readers.slice(0, 3).map((reader) => reader.readAll(bytes.length)));
  expect(copies.map((copy) => copy.equals(bytes))).toEqual([true, true, true]);
  const said = await Promise.all(readers.map((reader) => reader.end()));
  expect(said.reduce((sum, text) => sum + shares(text).peers, 0)).toBeGreaterThan(0);
});

test('a stream fetches a piece again that the kernel has taken back', async () => {
  const { stream, bytes } = await newPack();
  const reader = stream(1);
  await reader.readAll(bytes.length);
  reclaim(reader.pid, bytes.length);
  expect((await reader.readAll(bytes.length)).equals(bytes)).toBe(true);
  expect(shares(await reader.end()).server).toBeGreaterThan(4);
});

/** Makes the kernel reclaim the mapping of this size, by process_madvise(2) with MADV_PAGEOUT. */
function reclaim(pid: number, size: number): void {
  const mapped = Math.ceil(size / 4096) * 4096;
  const [start] = [...readFileSync(`/proc/${pid}/maps`, 'utf8').matchAll(/^(\w+)-(\w+) rw-p/gm)]
    .filter(([, from, to]) => Number(`0x${to}`) - Number(`0x${from}`) === mapped)
    .map(([, from]) => String(Number(`0x${from}`)));
  const script = /* perl */ `my ($pid, @range) = @ARGV; my $iovec = pack('QQ', @range);
    syscall(440, syscall(434, 0 + $pid, 0), $iovec, 1, 21, 0) > 0 or die "process_madvise: $!\\n";`;
  execFileSync('perl', ['-e', script, String(pid), start ?? '', String(mapped)]);
}

test("a stream reaches the server although the node's users have all the connections that they may", async () => {
  const { stream, bytes } = await newPack();
  const hold = /* bash */ 'for _ in {1..80}; do exec {fd}<>/dev/tcp/10.11.0.1/80; done; echo "$fd"; read -r';
  const user = spawn('ip', ['netns', 'exec', pc(1), 'bash', '-c', hold]);
  await once(user.stdout, 'data');
  const reader = stream(1);
  expect(await reader.read(0, 512)).toEqual(bytes.subarray(0, 512));
  expect(await reader.end()).not.toContain('reads wait');
  user.stdin.end();
  await once(user, 'exit');
});

test('a read waits for a server that is away, and for a piece that is damaged there', async () => {
  const { stream, bytes, file } = await newPack();
  writeFileSync(file, Buffer.from(bytes).fill(0, 2_000_000, 2_000_010));
  const reader = stream(1);
  await reader.read(0, 512);
  await stopServer();
  const waiting = reader.read(1_000_000, 4096);
  await vi.waitFor(() => expect(reader.said).toContain('Connection refused; reads wait'), 30_000);
  await startServer();
  expect(await waiting).toEqual(bytes.subarray(1_000_000, 1_004_096));
  await vi.waitFor(() => expect(reader.said).toContain('the server delivers again'), 30_000);
  const damaged = reader.read(2_000_000, 512);
  await vi.waitFor(() => expect(reader.said).toContain('it sent wrong bytes; reads wait'), 30_000);
  expect(await reader.read(2_900_000, 512)).toEqual(bytes.subarray(2_900_000, 2_900_512));
  writeFileSync(file, bytes);
  expect(await damaged).toEqual(bytes.subarray(2_000_000, 2_000_512));
  await reader.end();
});
