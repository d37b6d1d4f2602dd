// Tests what a real server takes from a node for `node_logs` and `sssd`, and from whom.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { command, farm } from '../../support/farm-under-test.ts';
import { inside, ip, makeSpaces, removeNamespaces } from '../support/namespaces.ts';

const directory = mkdtempSync(join(tmpdir(), 'farm-calls-'));
const space = `hcalls${process.pid}`;
const server = '10.11.0.1';
const node = '10.11.0.10';
const stranger = '10.11.0.200';
const ports = { root: '700-899', user: '7000-7199' };
let ended: Promise<unknown>;

function post(who: keyof typeof ports, path: string, body: string): Promise<string> {
  const from = ['--interface', node, '--local-port', ports[who]];
  return inside(space, 'curl', ['-s', '--noproxy', '*', ...from, '--data-binary', body, `http://${server}${path}`]);
}

async function sendDatagram(from: string, text: string): Promise<void> {
  const program = 'IO::Socket::INET->new(Proto => "udp", LocalAddr => shift, PeerAddr => shift)->send(shift)';
  const args = ['-MIO::Socket::INET', '-e', program, from, `${server}:6666`, text];
  expect(await inside(space, 'perl', args)).toContain('status 0');
}

beforeAll(async () => {
  makeSpaces([space]);
  ip('-n', space, 'link', 'add', 'eth1', 'up', 'type', 'bridge');
  for (const address of [server, node, stranger]) ip('-n', space, 'address', 'add', `${address}/24`, 'dev', 'eth1');
  execFileSync(command, [
    'init',
    directory,
    '--no-sealed',
    '--name',
    'lab',
    '--interface',
    'eth1',
    '--address',
    `${server}/24`,
  ]);
  farm(directory, 'add-node', '52:54:00:12:34:56');
  appendFileSync(join(directory, 'farm.yaml'), 'node_logs: true\nsssd: true\nusers: { ann: { uid: 2001 } }\n');
  const child = spawn('ip', ['netns', 'exec', space, command, '-C', directory, 'serve', '--only', 'http']);
  ended = once(child, 'exit');
  let log = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (log += chunk));
  await vi.waitFor(() => expect(log).toContain('serve.ready'), { timeout: 100_000 });
});
afterAll(async () => {
  removeNamespaces([space]);
  await ended;
  rmSync(directory, { recursive: true });
});

it("farm log shows the messages of a node's root, and no others", async () => {
  const entry = (text: string): string => JSON.stringify({ __MONOTONIC_TIMESTAMP: '1', MESSAGE: text });
  expect(await post('user', '/journal', entry('forged'))).toContain('only root');
  expect(await post('root', '/journal', '{')).toContain('POST lines of journalctl');
  expect(await post('root', '/journal', entry('the fan rattles'))).toContain('noted');
  await sendDatagram(`${node}:6665`, '0,1,2,-;forged\n');
  await sendDatagram(`${stranger}:665`, '0,1,3,-;forged\n');
  await sendDatagram(`${node}:665`, '0,1,4,-;Kernel panic\n');
  await expect
    .poll(() => farm(directory, 'log', '--unit', 'no-such-unit', 'n1'), { timeout: 50_000 })
    .toMatch(/^.*: the fan rattles\n.* emerg kernel: Kernel panic\n$/);
});

it.each([
  ['user', '3001 3001 /home/carol', 'only root'],
  ['root', '0 3001 /home/carol', 'other than 0'],
  ['root', '3001 3001 /home/..', 'creates only /home/NAME'],
  ['root', '3001 3001 /home/ann/.ssh', 'creates only /home/NAME'],
  ['root', '3001 3001 /srv/carol', 'creates only /home/NAME'],
  ['root', '3001 3001 /home/ann', 'a user of farm.yaml'],
  ['root', '2001 3001 /home/carol', 'a user of farm.yaml'],
  ['root', '3001 3001 /home/carol', 'image debian-13 is not built'],
] as const)('%s gets no home for %s: %s', async (who, request, reason) => {
  expect(await post(who, '/home', request.replaceAll(' ', '\n'))).toContain(reason);
});
