// Tests farm power on a network: tcpdump sees the magic packet, and unsupported actions get a hint.
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { fakeProgram } from '../../support/on-path.ts';
import { ip, makeSpaces, removeNamespaces } from '../support/namespaces.ts';

const command = join(fileURLToPath(new URL('../../..', import.meta.url)), 'bin', 'farm');
const directory = mkdtempSync(join(tmpdir(), 'farm-power-'));
const here = `hpow${process.pid % 10_000}a`;
const there = `hpow${process.pid % 10_000}b`;
const tool = fakeProgram('ipmitool', "console.log('Chassis Power is off');");

beforeAll(() => {
  makeSpaces([here, there]);
  ip('-n', here, 'link', 'add', 'eth1', 'type', 'veth', 'peer', 'name', 'eth0', 'netns', there);
  ip('-n', here, 'addr', 'add', '10.11.0.1/24', 'dev', 'eth1');
  ip('-n', here, 'link', 'set', 'eth1', 'up');
  ip('-n', there, 'link', 'set', 'eth0', 'up');
  execFileSync(command, [
    'init',
    directory,
    '--no-sealed',
    '--name',
    'lab',
    '--interface',
    'eth1',
    '--address',
    '10.11.0.1/24',
  ]);
  execFileSync(command, ['-C', directory, 'add-node', '52:54:00:12:34:56', '52:54:00:12:34:57']);
  writeFileSync(join(directory, 'bmc'), 'geheim\n', { mode: 0o600 });
  const config = join(directory, 'farm.yaml');
  const text = readFileSync(config, 'utf8').replace(
    /^( +n2: \{.*?) \}/m,
    '$1, power: { ipmi: { address: 10.9.0.2, user: admin, password_file: bmc } } }',
  );
  writeFileSync(config, text);
});
afterAll(() => {
  tool.remove();
  removeNamespaces([here, there]);
  rmSync(directory, { recursive: true });
});

function power(...args: readonly string[]): {
  readonly stdout: string;
  readonly stderr: string;
  readonly status: number | null;
} {
  return spawnSync('ip', ['netns', 'exec', here, command, '-C', directory, 'power', ...args], {
    encoding: 'utf8',
    timeout: 30_000,
  });
}

it('wakes a node by a broadcast to UDP port 9', async () => {
  const dump = spawn('ip', ['netns', 'exec', there, 'tcpdump', '-lxnei', 'eth0', '-c', '1', 'udp', 'port', '9'], {
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let seen = '';
  dump.stdout.setEncoding('utf8').on('data', (text: string) => {
    seen += text;
  });
  try {
    await new Promise((resolve) =>
      dump.stderr.on('data', (text) => String(text).includes('listening') && resolve(undefined)),
    );
    expect(power('on', 'n1')).toMatchObject({
      stdout: 'n1  wol  told  magic packet to 52:54:00:12:34:56 on eth1\n',
      stderr: '',
      status: 0,
    });
    await once(dump, 'close');
  } finally {
    dump.kill('SIGKILL');
  }
  expect(seen).toContain('> ff:ff:ff:ff:ff:ff');
  expect(seen).toMatch(/10\.11\.0\.1\.\d+ > 255\.255\.255\.255\.9: UDP, length 102/);
  const bytes = [...seen.matchAll(/0x[0-9a-f]+: +([0-9a-f ]+)/g)]
    .map(([, hex = '']) => hex.replaceAll(' ', ''))
    .join('');
  expect(bytes).toContain(`ffffffffffff${'525400123456'.repeat(16)}`);
});

it('wakes every NIC of a node', () => {
  execFileSync(command, ['-C', directory, 'add-node', '52:54:00:12:34:58,52:54:00:12:34:59']);
  expect(power('on', 'n3').stdout).toBe(
    'n3  wol  told  magic packet to 52:54:00:12:34:58, 52:54:00:12:34:59 on eth1\n',
  );
  execFileSync(command, ['-C', directory, 'node', 'remove', 'n3']);
});

it('reports what Wake-on-LAN cannot do, and does the rest', () => {
  const { stdout, stderr, status } = power('cycle', 'all');
  expect(stdout).toBe('n2  ipmi  told  Chassis Power is off\n');
  expect(stderr).toContain(
    'n1: Wake-on-LAN can only switch a node on\n  if the node is running, use: farm power restart n1',
  );
  expect(status).toBe(1);
  expect(tool.calls().map((args) => args.at(-1))).toEqual(['status', 'on']); // it was off
});

it('shows which nodes are on, also as JSON', () => {
  expect(power('status', 'all').stdout).toBe('n1  wol   unknown  its agent does not report\nn2  ipmi  off\n');
  expect(JSON.parse(power('status', 'n2', '--json').stdout)).toEqual([
    { node: 'n2', by: 'ipmi', outcome: { kind: 'state', state: 'off' } },
  ]);
});

it.each([
  [
    'Warewulf',
    'c1',
    'nodes:\n  c1:\n    ipmi: { ipaddr: 10.9.0.3 }\n    network devices:\n      default: { hwaddr: "52:54:00:12:34:58" }\n',
  ],
  ['xCAT', 'c2', 'c2:\n    objtype=node\n    mac=52:54:00:12:34:59\n    mgt=ipmi\n    bmc=10.9.0.4\n'],
])('wakes a node from %s over the LAN while its BMC has no password', (_, node, input) => {
  execFileSync(command, ['-C', directory, 'node', 'import', '-'], { input, stdio: 'pipe' });
  expect(power('on', node)).toMatchObject({ status: 0, stdout: expect.stringMatching(/wol +told .*no password_file/) });
  expect(power('status', node).status).toBe(0);
  expect(power('off', node)).toMatchObject({ status: 1, stderr: expect.stringContaining('no password_file') });
});
