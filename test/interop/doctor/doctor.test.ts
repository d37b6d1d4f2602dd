// Tests farm doctor on networks with and without dnsmasq.
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { makeImage } from '../../support/made-image.ts';

const command = join(fileURLToPath(new URL('../../..', import.meta.url)), 'bin', 'farm');
const directory = mkdtempSync(join(tmpdir(), 'farm-doctor-'));
const here = `fo${process.pid % 10_000}a`;
const there = `fo${process.pid % 10_000}b`;
const ip = (...args: readonly string[]): string => execFileSync('ip', args, { encoding: 'utf8' });

beforeAll(() => {
  for (const space of [here, there]) ip('netns', 'add', space);
  ip('-n', here, 'link', 'add', 'eth1', 'type', 'veth', 'peer', 'name', 'eth0', 'netns', there);
  ip('-n', here, 'addr', 'add', '10.11.0.1/24', 'dev', 'eth1');
  ip('-n', there, 'addr', 'add', '10.11.0.254/24', 'dev', 'eth0');
  for (const [space, nic] of [
    [here, 'eth1'],
    [there, 'eth0'],
  ] as const)
    ip('-n', space, 'link', 'set', nic, 'up');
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
});
afterAll(() => {
  for (const space of [here, there]) spawnSync('ip', ['netns', 'delete', space]);
  rmSync(directory, { recursive: true });
});

interface Found {
  readonly check: string;
  readonly state: string;
  readonly says: string;
}

/** Uses `ip netns exec`, which mounts the namespace's own /sys. */
function doctor(): { readonly findings: readonly Found[]; readonly status: number | null } {
  const { stdout, status } = spawnSync('ip', ['netns', 'exec', here, command, '-C', directory, 'doctor', '--json'], {
    encoding: 'utf8',
    timeout: 30_000,
  });
  return { findings: JSON.parse(stdout), status };
}
const stateOf = (findings: readonly Found[], check: string): string | undefined =>
  findings.find((finding) => finding.check === check)?.state;

/** Starts dnsmasq on an interface as libvirt does, and waits until it responds. */
async function dnsmasq(space: string, nic: string, range: string): Promise<ChildProcess> {
  const options = [
    '--keep-in-foreground',
    '--conf-file=/dev/null',
    '--port=0',
    '--dhcp-leasefile=/dev/null',
    '--no-ping',
    '--log-facility=-',
    '--bind-dynamic',
  ];
  const started = spawn(
    'ip',
    ['netns', 'exec', space, 'dnsmasq', ...options, `--interface=${nic}`, `--dhcp-range=${range}`],
    {
      stdio: ['ignore', 'ignore', 'pipe'],
    },
  );
  await new Promise((resolve) =>
    started.stderr.on('data', (text) => String(text).includes('DHCP, IP range') && resolve(undefined)),
  );
  return started;
}

it('finds no other DHCP server, and reports that there is nothing to boot', () => {
  const { findings, status } = doctor();
  expect(stateOf(findings, 'network main')).toBe('ok');
  expect(findings).toContainEqual({ check: 'other DHCP, main', state: 'ok', says: 'none' });
  expect(stateOf(findings, 'ports')).toBe('ok');
  expect(stateOf(findings, 'image debian-13')).toBe('bad');
  expect(status).toBe(1);
});

it('reports a web server on ::, but not dnsmasq on another interface', async () => {
  ip('-n', here, 'link', 'add', 'virbr0', 'type', 'bridge');
  ip('-n', here, 'addr', 'add', '192.168.122.1/24', 'dev', 'virbr0');
  ip('-n', here, 'link', 'set', 'virbr0', 'up');
  const other = await dnsmasq(here, 'virbr0', '192.168.122.2,192.168.122.254');
  const listening = "require('node:http').createServer().listen(80, '::', () => console.log('listening'))";
  const web = spawn('ip', ['netns', 'exec', here, process.execPath, '-e', listening], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  try {
    await once(web.stdout, 'data');
    const output = doctor().findings.flatMap(({ check, says }) => (check === 'ports' ? [says] : []));
    expect(output).toEqual(['another program uses TCP port 80, which HTTP needs']);
  } finally {
    web.kill('SIGKILL');
    other.kill('SIGKILL');
  }
});

it('distinguishes a missing cable from a missing address', () => {
  ip('-n', there, 'link', 'set', 'eth0', 'down');
  try {
    expect(doctor().findings.find(({ check }) => check === 'network main')?.says).toBe(
      'nothing is plugged into eth1, or the device at the other end is off',
    );
  } finally {
    ip('-n', there, 'link', 'set', 'eth0', 'up');
  }
});

it('gives the command that adds a boot pack to an old image', async () => {
  await makeImage(join(directory, 'images'), { name: 'debian-13', files: { 'etc/issue': 'old\n' } });
  expect(doctor().findings).toContainEqual({
    check: 'image debian-13',
    state: 'warn',
    says: expect.stringContaining('has no boot pack'),
    remedy: expect.stringContaining('farm image update debian-13'),
  });
});
