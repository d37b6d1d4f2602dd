// Follows the hints of farm doctor and farm serve for routes, ports and files that keep PCs from booting. Needs root.
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { FindingJson } from '../../../src/doctor/finding.ts';
import { command } from '../../support/farm-under-test.ts';
import { makeImage } from '../../support/made-image.ts';

const directory = mkdtempSync(join(tmpdir(), 'farm-doctor-server-'));
const space = `fds${process.pid % 10_000}`;
const inSpace = ['netns', 'exec', space];
const sh = (script: string): void => void execFileSync('ip', [...inSpace, 'sh', '-ec', script]);

function configure(networks = '', rest = ''): void {
  const main = 'main: { interface: eth1, address: 10.11.0.1/24, router: 10.11.0.254 }';
  writeFileSync(
    join(directory, 'farm.yaml'),
    `name: lab\nsealed: false\nnetworks:\n  ${main}\n  ${networks}\n${rest}\n`,
  );
}

function farm(...words: readonly string[]) {
  return spawnSync('ip', [...inSpace, command, '-C', directory, ...words], { encoding: 'utf8', timeout: 30_000 });
}

/** Each run waits seconds for other DHCP servers, so the tests have several faults at once. */
function badFindings(): readonly FindingJson[] {
  const { stdout, status } = farm('doctor', '--json');
  const bad = (JSON.parse(stdout) as readonly FindingJson[]).filter(({ state }) => state === 'bad');
  expect(status).toBe(bad.length === 0 ? 0 : 1);
  return bad;
}

beforeAll(async () => {
  execFileSync('ip', ['netns', 'add', space]);
  sh(/* sh */ `ip link set lo up
    for n in 0 1; do
      ip link add "eth$n" up type veth peer name "peer$n"
      ip link set "peer$n" up
      ip address add "10.1$n.0.1/24" dev "eth$n"
    done`);
  sh(`${command} init ${directory} --no-sealed --name lab --interface eth1 --address 10.11.0.1/24 2>&1`);
  await makeImage(join(directory, 'images'), { name: 'debian-13', files: { 'etc/issue': 'farm\n' } });
});
afterAll(() => {
  spawnSync('ip', ['netns', 'delete', space]);
  rmSync(directory, { recursive: true });
});

it('prints the name of a refused overlay file as text', () => {
  configure('', 'nodes: { n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.10 } }');
  const file = join(directory, 'overlays/root/a\u001b[2J\u009bb\nok  forged.hbs');
  writeFileSync(file, '\u001b]0;title\u0007{{broken');
  onTestFinished(() => rmSync(file));
  const outputs = ['doctor', 'render'].map((name) => farm(name)).map(({ stdout, stderr }) => stdout + stderr);
  expect(outputs[0]).toContain('overlays/root/a?[2J?b?ok  forged.hbs');
  expect(outputs[1]).toContain('overlays/root/a?[2J?b');
  for (const output of outputs) expect(output).not.toMatch(/[^\P{Cc}\n]/u);
});

const room = 'room: { via: main, address: 10.12.0.0/24, router: 10.12.0.1 }';

it('has hints for a route by the wrong NIC and a taken port 80, which work', async ({ onTestFinished }) => {
  const listening = "require('node:http').createServer().listen(80, () => console.log('listening'))";
  const web = spawn('ip', [...inSpace, process.execPath, '-e', listening]);
  onTestFinished(() => void web.kill('SIGKILL'));
  await once(web.stdout, 'data');
  sh('ip route add default via 10.10.0.254');
  onTestFinished(() => sh('ip route delete default'));
  configure(room);
  const [route, port] = badFindings();
  expect(route?.says).toContain('leaves by eth0');
  expect(farm('serve').stderr).toContain(port?.remedy);
  sh(/ip route add [^,]+/.exec(route?.remedy ?? '')?.[0] ?? 'false');
  configure(room, /`(http_port: \d+)`/.exec(port?.remedy ?? '')?.[1]);
  expect(badFindings()).toEqual([]);
});

it('finds a missing link, router, route, certificate and loader, before the farm has nodes', () => {
  configure('hall: { via: main, address: 10.13.0.0/24 }', 'tls: { certificate: cert.pem, key: key.pem }');
  sh('ip link set peer1 down');
  rmSync(join(directory, 'images/debian-13/current/loaders/ipxe.efi'));
  expect(badFindings().map(({ says }) => says)).toEqual([
    expect.stringContaining('nothing is plugged into eth1'),
    expect.stringContaining('its PCs are given no router'),
    'this server has no route to 10.13.0.0/24',
    expect.stringMatching(/^farm serve cannot start: .*cert\.pem/),
    expect.stringContaining('loaders/ipxe.efi is missing'),
  ]);
});

it('accepts a bridge without a link, whose virtual machines are off', () => {
  configure();
  sh('ip link delete eth1; ip link add eth1 up type bridge; ip address add 10.11.0.1/24 dev eth1');
  sh('ip tuntap add tap0 mode tap; ip link set tap0 master eth1 up');
  const findings: readonly FindingJson[] = JSON.parse(farm('doctor', '--json').stdout);
  expect(findings.find(({ check }) => check === 'network main')?.state).toBe('warn');
});
