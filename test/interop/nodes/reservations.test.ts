// Gives `farm node export` to a real dnsmasq and a real Kea, and asks them for addresses with udhcpc.
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, vi } from 'vitest';
import {
  folder,
  ip,
  isRoot,
  layWires,
  removeWires,
  space,
  testRequiring,
  udhcpc,
} from '../protocols/dhcp/dhcp-wires.ts';

const command = fileURLToPath(new URL('../../../bin/farm', import.meta.url));
const networks = 'name: lab\nsealed: false\nnetworks:\n  main: { interface: sa, address: 10.77.1.1/24 }\n';
const nodes = `nodes:
  ada: { id: 1, mac: "52:54:00:77:00:01", ip: 10.77.1.11 }
  dock: { id: 2, mac: ["52:54:00:77:00:02", "52:54:00:77:00:12"], client_id: "text:dock", ip: 10.77.1.12 }
  board: { id: 3, client_id: "text:board", ip: 10.77.1.13 }
  12h: { id: 4, mac: "52:54:00:77:00:04", ip: 10.77.1.14 }
  ignore: { id: 5, mac: "52:54:00:77:00:05", ip: 10.77.1.15 }
  guid: { id: 6, uuid: 4c4c4544-0035-3010-8054-b4c04f4e4431, ip: 10.77.1.16 }
`;
const exported = join(folder, 'exported');
const leases = join(folder, 'leases');
const keaLeases = join(folder, 'kea-leases4.csv');
let server: ChildProcess | undefined;

function farm(...words: readonly string[]): string {
  return execFileSync(command, words, { cwd: folder, encoding: 'utf8', stdio: 'pipe' });
}

function exportNodes(format: string): void {
  writeFileSync(join(folder, 'farm.yaml'), networks + nodes);
  writeFileSync(exported, farm('node', 'export', '--format', format));
}

async function start(program: string, args: readonly string[], ready: string): Promise<void> {
  const env = {
    PATH: process.env['PATH'],
    KEA_PIDFILE_DIR: folder,
    KEA_LOCKFILE_DIR: folder,
    KEA_DHCP_DATA_DIR: folder,
  };
  server = spawn('ip', ['netns', 'exec', space.server, program, ...args], { env, stdio: ['ignore', 'pipe', 'pipe'] });
  let log = '';
  for (const stream of [server.stdout, server.stderr])
    stream?.on('data', (text) => {
      log += text;
    });
  await vi.waitFor(() => expect(log).toContain(ready), { timeout: 20_000 });
}

async function stop(): Promise<void> {
  if (server === undefined || server.exitCode !== null || server.signalCode !== null) return;
  const exit = once(server, 'exit');
  server.kill();
  await exit;
}

/** Returns the name and address that a client gets, whose MAC address ends in `lastByte`. */
async function leaseOf(lastByte: string, clientId?: string): Promise<string> {
  ip('-n', space.a, 'link', 'set', 'a0', 'address', `52:54:00:77:00:${lastByte}`);
  const id = clientId === undefined ? [] : ['-x', `0x3d:${Buffer.from(clientId).toString('hex')}`];
  const output = await udhcpc(space.a, 'a0', '-C', ...id);
  return ['hostname', 'ip'].map((key) => new RegExp(`^bound ${key}=(.*)`, 'm').exec(output)?.[1] ?? output).join(' ');
}

async function expectReservations(): Promise<void> {
  expect(await leaseOf('01', 'rom')).toBe('ada 10.77.1.11');
  expect(await leaseOf('01', 'system')).toBe('ada 10.77.1.11');
  expect(await leaseOf('12')).toBe('dock 10.77.1.12');
  expect(await leaseOf('03', 'board')).toBe('board 10.77.1.13');
  expect(await leaseOf('04')).toBe('12h 10.77.1.14');
  expect(await leaseOf('05')).toBe('ignore 10.77.1.15');
}

beforeAll(async () => {
  if (!isRoot) return;
  await layWires();
  // Kea opens no socket on a link that the kernel has not yet marked as running.
  await vi.waitFor(() => expect(String(ip('-n', space.server, 'link', 'show', 'sa'))).toContain('state UP'), 20_000);
});
afterEach(stop);
afterAll(() => {
  if (isRoot) removeWires();
  rmSync(folder, { recursive: true });
});

testRequiring(['dnsmasq', 'udhcpc'], 'dnsmasq serves the exported nodes, and its leases can be imported', async () => {
  exportNodes('dnsmasq');
  const options = ['--no-daemon', '--port=0', '--interface=sa', '--dhcp-range=10.77.1.0,static'];
  // By the manual's steps, an address that the router has reserved already does not keep it from starting.
  const hosts = join(folder, 'farm.hosts');
  writeFileSync(hosts, execFileSync('cut', ['-d=', '-f2-', exported]));
  options.push('--conf-file=/dev/null', '--dhcp-host=52:54:00:77:00:01,ada,10.77.1.11');
  await start('dnsmasq', [...options, `--dhcp-hostsfile=${hosts}`, `--dhcp-leasefile=${leases}`], 'static leases only');
  await expectReservations();
  expect(await leaseOf('02')).toBe('dock 10.77.1.12');
  await vi.waitFor(() => expect(readFileSync(leases, 'utf8')).toContain('52:54:00:77:00:02'), 20_000);
  await stop();
  writeFileSync(join(folder, 'farm.yaml'), networks);
  const added = farm('node', 'import', leases, '--only', 'ada,dock');
  expect(added).toMatch(/^ada +id \d +10\.77\.1\.11 +52:54:00:77:00:01$/m);
  expect(added).toMatch(/^dock +id \d +10\.77\.1\.12 +52:54:00:77:00:02$/m);
});

testRequiring(['ip'], "an import leaves out the server's default gateway in the farm's network", async () => {
  ip('-n', space.server, 'route', 'add', 'default', 'via', '10.77.1.254', 'dev', 'sa');
  onTestFinished(() => void ip('-n', space.server, 'route', 'del', 'default'));
  const importInto = (config: string, ...options: readonly string[]): string => {
    writeFileSync(join(folder, 'farm.yaml'), config);
    const input = 'name,mac,ip\nrouter,52:54:00:77:00:fe,10.77.1.254\nada,52:54:00:77:00:01,10.77.1.253\n';
    const words = ['netns', 'exec', space.server, command, 'node', 'import', '-', ...options];
    const { status, stdout, stderr } = spawnSync('ip', words, { cwd: folder, input, encoding: 'utf8' });
    expect(status, stderr).toBe(0);
    return stderr + stdout;
  };
  const proxy = networks.replace('sa,', 'sa, dhcp: proxy, range: 10.77.1.10-10.77.1.99,');
  const onlyAda =
    /^not imported: .*:2: router, whose address 10\.77\.1\.254 is this server's default gateway\nada .*\n$/;
  expect(importInto(proxy)).toMatch(onlyAda);
  expect(importInto(proxy, '--no-keep-addresses')).toMatch(onlyAda);
  expect(importInto(proxy.replace('sa,', 'other,'))).toMatch(/^router +id 1 +10\.77\.1\.254/m);
});

testRequiring(['kea-dhcp4', 'udhcpc'], 'Kea serves the exported nodes, and its leases can be imported', async () => {
  exportNodes('kea');
  const config = join(folder, 'kea-dhcp4.conf');
  writeFileSync(
    config,
    `{ "Dhcp4": {
      "interfaces-config": { "interfaces": ["sa"] },
      "lease-database": { "type": "memfile", "name": "${keaLeases}" },
      "ip-reservations-unique": false,
      "match-client-id": false,
      "subnet4": [{ "id": 1, "subnet": "10.77.1.0/24", "reservations": <?include "${exported}"?> }],
      "loggers": [{ "name": "kea-dhcp4", "severity": "INFO", "output_options": [{ "output": "stdout" }] }]
    } }`,
  );
  await start('kea-dhcp4', ['-c', config], 'DHCP4_STARTED');
  await expectReservations();
  await stop();
  writeFileSync(join(folder, 'farm.yaml'), networks);
  expect(farm('node', 'import', keaLeases)).toMatch(/^ada +id \d +10\.77\.1\.11 +52:54:00:77:00:01$/m);
  // Kea keeps an address for the NIC that has its lease.
  rmSync(keaLeases);
  await start('kea-dhcp4', ['-c', config], 'DHCP4_STARTED');
  expect(await leaseOf('02')).toBe('dock 10.77.1.12');
});
