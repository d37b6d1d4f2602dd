// `internet: true` with real nftables and dnsmasq. The "internet" is a namespace behind the server's second NIC, with a
// name server and a web server that tells each client its address. Needs root.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Host, WiredRoom } from '../../support/wired-room.ts';

const room = new WiredRoom('net');
const webServer = 'http.createServer((q, r) => r.end("from " + q.socket.remoteAddress)).listen(80, "0.0.0.0")';
const ownFirewall = 'table inet own { chain input { type filter hook input priority 0; tcp dport 23 drop; }; }';
let rulesBefore: string;

function get(host: Host, address: string, seconds = 10): Promise<string> {
  return room.sh(host, `curl -s -m ${seconds} http://${address}/`);
}

const browse = (): Promise<string> => get('n1', '198.51.100.80');
const resolve = (): Promise<string> => room.sh('n1', 'busybox nslookup -type=a school.example 10.11.0.1');
const forwarding = (): Promise<string> =>
  room.sh('server', 'cd /proc/sys/net/ipv4/conf; grep -l 1 */forwarding | xargs');

async function doctor(): Promise<readonly Record<string, string>[]> {
  const findings: Record<string, string>[] = JSON.parse(
    (await room.farm('doctor --json')).replace(/status \d+\n$/, ''),
  );
  return findings.filter(({ check }) => check?.startsWith('internet'));
}

beforeAll(async () => {
  await room.build('internet: true');
  await room.sh('server', 'echo 0 >/proc/sys/net/ipv4/ip_forward'); // a new namespace inherits the host's
  room.ip('server', `link add wan type veth peer name eth0 netns ${room.spaces.other}`);
  room.ip('server', 'addr add 192.0.2.2/24 dev wan');
  room.ip('server', 'link set wan up');
  room.ip('server', 'route add default via 192.0.2.1');
  for (const address of ['192.0.2.1/24', '198.51.100.53/32', '198.51.100.80/32'])
    room.ip('other', `addr add ${address} dev eth0`);
  room.ip('other', 'link set eth0 up');
  room.ip('other', 'route add 10.11.0.0/24 via 192.0.2.2');
  const names = ['--conf-file=/dev/null', '--no-resolv', '--pid-file=', '--address=/#/198.51.100.80'];
  room.start('other', 'dnsmasq', '--keep-in-foreground', ...names);
  for (const host of ['other', 'n1'] as const) room.start(host, process.execPath, '-e', webServer);
  await room.sh('server', `nft '${ownFirewall}'`);
  rulesBefore = await room.sh('server', 'nft list ruleset');
  await room.serve();
});

afterAll(() => room.remove());

it('a PC gets a router and a name server, resolves names, and browses from the address of the server', async () => {
  expect(await room.lease('n1')).toBe('10.11.0.11, router 10.11.0.1, dns 10.11.0.1');
  await expect.poll(resolve).toContain('Address: 198.51.100.80');
  await expect.poll(browse).toContain('from 192.0.2.2');
  expect(await forwarding()).toContain('br0/forwarding wan/forwarding\n');
  expect(await doctor()).toEqual([
    { check: 'internet, main', state: 'ok', says: 'nodes reach the internet through wan' },
  ]);
});

it('a host outside cannot connect to a PC, even with a route to it', async () => {
  await expect.poll(() => get('server', '10.11.0.11')).toContain('from 10.11.0.1');
  expect(await get('other', '10.11.0.11', 1)).toContain('status 28');
});

it("a host outside gets no answer from the PCs' resolver, and farm doctor finds no fault in that", async () => {
  expect(await room.sh('other', 'timeout 1 busybox nslookup -type=a school.example 10.11.0.1')).not.toContain('198.51');
  expect(await room.farm('doctor')).not.toMatch(/\b(UDP|TCP) 53\b/);
});

it("farm doctor finds another firewall's drop policy, and its hint lets the PCs through", async () => {
  await room.sh('server', 'iptables -P FORWARD DROP; iptables -N DOCKER-USER; iptables -A FORWARD -j DOCKER-USER');
  expect(await get('n1', '198.51.100.80', 1)).toContain('status 28');
  const [finding] = await doctor();
  expect(finding).toMatchObject({ state: 'warn', says: expect.stringContaining('ip filter FORWARD drops') });
  await room.sh('server', finding?.['remedy']?.replace('run at every boot: ', '') ?? '');
  expect(await browse()).toContain('from 192.0.2.2');
  expect(await doctor()).toMatchObject([{ state: 'ok' }]);
});

it('the table comes back after a firewall has flushed all rules', async () => {
  await room.sh('server', `nft 'flush ruleset; ${ownFirewall}'`);
  await expect.poll(() => room.logged('internet.shared')).toHaveLength(2);
  expect(await browse()).toContain('from 192.0.2.2');
});

it('a killed server leaves no resolver, and the next one leaves the machine as it was', async () => {
  await room.stop('SIGKILL');
  await expect.poll(() => room.sh('server', 'ss -Hlun sport = :53')).toBe('\nstatus 0\n');
  await room.serve();
  await expect.poll(resolve).toContain('Address: 198.51.100.80');
  await room.stop();
  expect(room.logged('internet.failed')).toEqual([]);
  expect(await room.sh('server', 'nft list ruleset')).toBe(rulesBefore);
  expect(await forwarding()).not.toContain('forwarding');
});

it.each([
  ['its name', '\nname: '],
  ['another name', '\nname: new-'],
])('after a kill, a farm with %s and without the key routes nobody', async (_, name) => {
  const config = join(room.directory, 'farm.yaml');
  const text = readFileSync(config, 'utf8');
  await room.serve();
  await room.stop('SIGKILL');
  writeFileSync(config, `\n${text}`.replace('    internet: true\n', '').replace('\nname: ', name));
  await room.serve();
  expect(await room.sh('server', 'nft list ruleset')).toBe(rulesBefore);
  expect(await forwarding()).not.toContain('forwarding');
  await room.stop();
  writeFileSync(config, text);
});

it('a taken port 53 is logged and stops nothing else, and removing the key keeps forwarding that others need', async () => {
  const listener = 'dgram.createSocket("udp4").bind(53, "10.11.0.1")';
  room.start('server', process.execPath, '-e', listener);
  await expect.poll(() => room.sh('server', 'ss -Hlun sport = :53')).toContain(':53');
  await room.serve();
  expect(await browse()).toContain('from 192.0.2.2');
  await expect
    .poll(() => room.logged('internet.failed'))
    .toMatchObject([{ part: 'resolver', error: expect.stringContaining('Address already in use') }]);
  await room.sh('server', 'echo 1 >/proc/sys/net/ipv4/ip_forward');
  room.edit('    internet: true\n', '');
  await expect.poll(() => room.sh('server', 'nft list ruleset')).toBe(rulesBefore);
  expect(await forwarding()).toContain('wan/forwarding');
});
