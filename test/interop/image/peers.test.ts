// Nodes in network namespaces get a boot pack from farm serve and from each other, with the real farm-pack, compiled
// with sanitizers.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { initFarm } from '../../../src/config/edit/init-farm.ts';
import { pieceList } from '../../../src/image/boot/pieces.ts';
import { command } from '../../support/farm-under-test.ts';
import { bundle, inside, ip, makeSpaces, removeNamespaces, ServiceProcess } from '../support/namespaces.ts';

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
  const args = ['netns', 'exec', server, process.execPath, command, '-C', directory, 'serve', '--only', 'http'];
  serve = spawn('ip', args, { stdio: 'ignore' });
  await vi.waitFor(async () => expect(await inside(pc(1), 'curl', ['-s', '10.11.0.1/healthz'])).toMatch(/^ok/), 60_000);
});

afterAll(async () => {
  serve.kill();
  await once(serve, 'exit');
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
  return { file, url, path, get };
}

const fromServer = 'boot.pack: 0.0 MB from peers, 3.0 MB from the server\nstatus 0';
const fromPeers = 'boot.pack: 3.0 MB from peers, 0.0 MB from the server\nstatus 0';

test.each(['stdout', 'file'] as const)('only the first node takes the file from the server (%s)', async (to) => {
  const { get } = await newPack();
  expect(await get(1, to)).toEqual([fromServer, true]);
  expect(await Promise.all([2, 3, 4].map((number) => get(number, to)))).toEqual(Array(3).fill([fromPeers, true]));
});

test('a node that has gone is passed over', async () => {
  const { get } = await newPack();
  await get(1);
  for (const pid of processesOf(1)) process.kill(pid);
  await vi.waitFor(() => expect(processesOf(1)).toEqual([]), 10_000);
  expect(await get(2)).toEqual([fromServer, true]);
  expect(await get(3)).toEqual([fromPeers, true]);
});

test.each([
  ['wrong', 'it sent wrong bytes'],
  ['silent', 'Connection timed out'],
])('the good pieces of a %s peer are kept, and the server sends the rest', async (mode, reason) => {
  const { get, url, file } = await newPack();
  const peer = new ServiceProcess(pc(1), wrongPeer, [mode, url, file]);
  await peer.heard('announced');
  const shares = 'boot.pack: 0.5 MB from peers, 2.5 MB from the server';
  expect(await get(2)).toEqual([`giving up on peer 10.11.0.11: ${reason}\n${shares}\nstatus 0`, true]);
  await peer.end();
});

/** Limits what a NIC sends to 10 Mbit/s, until the test ends. */
function slowDown(space: string, nic: string): void {
  const tc = (words: string): void => void execFileSync('tc', ['-n', space, 'qdisc', ...words.split(' ')]);
  tc(`add dev ${nic} root tbf rate 10mbit burst 16k latency 50ms`);
  onTestFinished(() => tc(`del dev ${nic} root`));
}

test('a node leaves a peer with 10 Mbit/s for the server', async () => {
  const { get } = await newPack(24_000_001);
  await get(1);
  slowDown(pc(1), 'eth0');
  expect(await get(2)).toEqual([expect.stringMatching(/^giving up on peer 10.11.0.11: the server is faster\n/), true]);
});

test('a node with 10 Mbit/s keeps its peer, since the server is no faster', async () => {
  const { get } = await newPack(5_000_001);
  await get(1);
  slowDown(server, 'pc2');
  expect(await get(2)).toEqual(['boot.pack: 5.0 MB from peers, 0.0 MB from the server\nstatus 0', true]);
});

test('a file that is damaged on the server is refused', async () => {
  const { get, file, path } = await newPack();
  writeFileSync(file, Buffer.alloc(3_000_001));
  expect(await get(1)).toEqual([`cannot get /${path} from the server: it sent wrong bytes\nstatus 1`, false]);
  expect(processesOf(1)).toEqual([]);
});

test('a node serves its file without privileges, and nothing else', async () => {
  const { get, path } = await newPack();
  await get(1);
  const [pid] = processesOf(1);
  expect(readFileSync(`/proc/${pid}/status`, 'utf8')).toMatch(/^Uid:(\t65534){4}$/m);
  const ask = async (file: string, range: string): Promise<string | undefined> => {
    const args = ['-so', '/dev/null', '-w', '%{http_code} %{size_download}', '-H', `Range: bytes=${range}`];
    return (await inside(pc(2), 'curl', [...args, `http://10.11.0.11:614/${file}`])).split('\n')[0];
  };
  for (const range of ['1-', '3145728-', '-262144', '99999999999999999999-', 'x'])
    expect([range, await ask(path, range)]).toEqual([range, '404 0']);
  for (const file of ['etc/passwd', `${path}x`, '']) expect([file, await ask(file, '0-')]).toEqual([file, '404 0']);
  expect(await ask(path, '262144-')).toBe(`206 ${3_000_001 - 262_144}`);
});
