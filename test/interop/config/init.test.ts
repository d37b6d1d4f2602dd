// Runs farm init as root on a terminal, in namespaces with the real ifupdown and a fake systemctl and apt-get.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { stripVTControlCharacters } from 'node:util';
import { afterAll, expect, it } from 'vitest';

const top = mkdtempSync(join(tmpdir(), 'farm-init-'));
afterAll(() => rmSync(top, { recursive: true }));
const systemctl = /* sh */ `#!/bin/sh
case $1 in
  is-active) [ "$*" = "is-active --quiet $RUNNING" ] ;;
  is-system-running) echo "$SYSTEM" ;;
  *) [ -n "$SYSTEM" ] ;;
esac
`;
writeFileSync(join(top, 'systemctl'), systemctl, { mode: 0o755 });
const aptGet = /* sh */ `#!/bin/sh
echo "apt-get got: $*"
[ -z "$APT_STATUS" ] || exit "$APT_STATUS"
[ "$1" = update ] || umount /usr/bin/ssh /usr/sbin/nft
`;
writeFileSync(join(top, 'apt-get'), aptGet, { mode: 0o755 });

/**
 * Simulates a server with eth0 as its uplink, applies $1, runs farm init with $2, and prints the resulting settings.
 */
const server = /* sh */ `
mount -t sysfs sysfs /sys
for place in /run /srv /etc/network; do mount -t tmpfs -o mode=755 none $place; done
cd /etc/network && mkdir /run/network interfaces.d if-pre-up.d if-up.d
echo 'source /etc/network/interfaces.d/*' >/etc/network/interfaces
add_nic() { ip link add "$1" address "$2" type bridge; }
add_nic eth0 02:00:00:00:00:00; add_nic eth1 02:00:00:00:00:01
ip address add 192.168.1.2/24 dev eth0; ip link set eth0 up; ip route add default via 192.168.1.1
export RUNNING=networking.service
eval "$1"
script -q -e -f -c "\\"\\$FARM\\" init /srv/room $2" /dev/null
echo "status $?; farms: $(ls /srv); files: $(ls /etc/network/interfaces.d); addresses: $(ip -o -4 address | awk '{ print $2, $4 }' | xargs)"
`;

/** Types one of `answers` at each prompt. Returns the screen and, separately, its last line. */
async function init(
  change: string,
  options: string,
  ...answers: readonly string[]
): Promise<{ readonly screen: string; readonly after: string }> {
  const FARM = fileURLToPath(new URL('../../../bin/farm', import.meta.url));
  const env = { PATH: `${top}:${process.env['PATH']}`, SHELL: '/bin/sh', FARM };
  const child = spawn('unshare', ['--net', '--mount', 'sh', '-c', server, 'sh', change, options], {
    env,
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  let screen = '';
  let typed = 0;
  // In these tests the PCs are on a spare NIC.
  const answersNow = () => (screen.includes("Are the PCs in the router's network") ? ['\r', ...answers] : answers);
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    screen += stripVTControlCharacters(text).replaceAll('\r', '');
    const asked = screen.match(/the PCs\? |\[y\/N\] /g)?.length ?? 0;
    for (; typed < asked; typed++) child.stdin.write(answersNow()[typed] ?? '\x03');
  });
  await once(child, 'close');
  expect(typed, screen).toBe(answersNow().length);
  return { screen, after: /status \d+;.*/.exec(screen)?.[0] ?? screen };
}

const untouched = 'files: ; addresses: eth0 192.168.1.2/24';
const third = 'add_nic eth2 02:00:00:00:00:02';

it('asks which interface leads to the PCs, and assigns its address', async () => {
  const { screen, after } = await init(third, '', 'eth2\r', 'n\r', 'n\r', 'y\r', 'n\r', 'n\r');
  expect(screen).toMatch(/^ {2}eth0: .*, 192\.168\.1\.2\/24, leads to a router$/m);
  expect(screen).toContain('  eth1: 02:00:00:00:00:01, switched off\n  eth2: 02:00:00:00:00:02, switched off\n');
  expect(screen).toContain('  farm unit --install\n');
  expect(after).toBe('status 0; farms: room; files: farm-eth2; addresses: eth0 192.168.1.2/24 eth2 10.11.0.1/24');
});

it('offers the internet through the interface with the default route', async () => {
  const { screen } = await init('', '; grep internet: /srv/room/farm.yaml', 'y\r', 'n\r', 'n\r', 'n\r');
  expect(screen).toContain('Let the PCs reach the internet through eth0? [y/N]');
  expect(screen).toContain('\n    internet: true\n');
});

const chosen = "; grep -o -e '^sealed: .*' -e '{ adopt: [a-z]*' /srv/room/farm.yaml";

it.each([
  ['Enter at each question', '', ['\r', '\r', '\r', '\r'], 'true', 'off'],
  ['a yes to the locked rack', '', ['\r', 'y\r', '\r', '\r', '\r'], 'false', 'off'],
  ['a second yes', '', ['\r', 'y\r', 'y\r', '\r', '\r'], 'false', 'users'],
  ['--sealed, which answers its question', '--sealed', ['\r', '\r', '\r'], 'true', 'off'],
  ['--no-sealed and a yes', '--no-sealed', ['\r', 'y\r', '\r', '\r'], 'false', 'users'],
  ['a script without options', '</dev/null', [], 'true', 'off'],
  ['a script with both options', '--no-sealed --migrate </dev/null', [], 'false', 'users'],
])('chooses the seal and migration by %s', async (_, options, answers, sealed, adopt) => {
  const { screen } = await init('', `${options}${chosen}`, ...answers);
  expect(screen).toContain(`\nsealed: ${sealed}\n{ adopt: ${adopt}\n`);
});

it('says that programs need trusted nodes in a sealed farm', async () => {
  const { screen } = await init('', '--migrate </dev/null');
  expect(screen).toContain('programs migrate by themselves only to the trusted_nodes');
});

it('avoids the network of another interface', async () => {
  const { after } = await init('ip address add 10.0.0.2/8 dev eth0', '', 'n\r', 'n\r', 'y\r', 'n\r', 'n\r');
  expect(after).toContain('eth1 172.22.11.1/24');
});

const again = '; "$FARM" init /srv/room';

it('goes on with the setup of a farm without nodes, when it is repeated', async () => {
  const { screen, after } = await init('', `</dev/null ${again}`, 'y\r', '\r', '\r', 'y\r', '\r', '\r');
  expect(screen).toContain('/srv/room is a farm already. Go on with its setup');
  expect(after).toBe('status 0; farms: room; files: farm-eth1; addresses: eth0 192.168.1.2/24 eth1 10.11.0.1/24');
});

it('does not ask again about a key that was set by hand', async () => {
  const edit = `; sed -i 's/^    range: .*/&\\n    internet: false/' /srv/room/farm.yaml`;
  const { screen, after } = await init('', `</dev/null ${edit}${again}`, 'y\r', '\r', '\r', '\r');
  expect(screen).not.toContain('reach the internet');
  expect(after).toBe(`status 0; farms: room; ${untouched}`);
});

it('keeps the user and the sockets of an installed service', async () => {
  const units = '/etc/systemd/system';
  const change = `mount -t tmpfs none ${units}; ip address add 10.11.0.1/24 dev eth1; export SYSTEM=running`;
  const first = `</dev/null; chown -R nobody: /srv/room; "$FARM" -C /srv/room unit --sockets --user nobody --out ${units}`;
  const shown = `; grep -e ^User= -e ^Sockets= ${units}/farm.service`;
  const { screen } = await init(change, `${first}${again}${shown}`, 'y\r', '\r', '\r', 'y\r', '\r');
  expect(screen).toContain('started, now and at every boot: farm.socket');
  expect(screen).toMatch(/^Sockets=.*\nUser=nobody$/m);
});

it('leaves a farm whose stopped service doctor finds through a symlink', async () => {
  const units = '/etc/systemd/system';
  const change = `mount -t tmpfs none ${units}; mkdir ${units}/multi-user.target.wants; ln -s room /srv/link`;
  const enable = `"$FARM" -C /srv/room unit --out ${units}; ln -s ../farm.service ${units}/multi-user.target.wants`;
  const { screen } = await init(change, `</dev/null; ${enable}; "$FARM" -C /srv/link doctor`);
  expect(screen).toContain('systemctl start farm');
});

it('does not restart a service whose user no longer owns the farm', async () => {
  const units = '/etc/systemd/system';
  const change = `mount -t tmpfs none ${units}; ip address add 10.11.0.1/24 dev eth1; export SYSTEM=running`;
  const first = `</dev/null; "$FARM" -C /srv/room unit --user nobody --out ${units}`;
  const { screen } = await init(change, `${first}${again}`, 'y\r', '\r', '\r', 'y\r', '\r');
  expect(screen).toContain('/srv/room does not belong to nobody');
  expect(screen).not.toContain('started, now and at every boot');
});

it.each([
  ['the answer is no', '', ['\r']],
  ['the answer is Ctrl-D', '', ['\x04']],
  ['it has a node', '; "$FARM" -C /srv/room add-node 52:54:00:00:00:01', []],
])('refuses an existing farm if %s', async (_, more, answers) => {
  const { screen, after } = await init('', `</dev/null ${more}${again}`, ...answers);
  expect(screen).toMatch(/^farm: \/srv\/room is a farm already$/m);
  expect(after).toBe(`status 2; farms: room; ${untouched}`);
});

it.each([
  ['--interface eht1', 'warning: this machine has no interface eht1; it has eth0, eth1\n'],
  ['--address 192.168.1.5/24', 'warning: eth0 has 192.168.1.2/24, in the same network as eth1'],
  ['--address 192.168.1.2/24', 'warning: eth0 has 192.168.1.2/24, in the same network as eth1'],
])('warns of %s', async (options, warning) => {
  expect((await init('', `${options} </dev/null`)).screen).toContain(warning);
});

const lacking = 'mount --bind /dev/null /usr/bin/ssh; mount --bind /dev/null /usr/sbin/nft';

const served = `${lacking}; mount -t tmpfs none /etc/systemd/system; ip address add 10.11.0.1/24 dev eth1; export SYSTEM=running`;

it.each([
  ['a yes to the server', '', ['\r', '\r', 'y\r', '\r']],
  ['--yes', '--yes', []],
])('installs the packages that the server lacks after %s', async (_, options, answers) => {
  const { screen } = await init(served, options, ...answers);
  expect(screen).toMatch(/installs the missing packages nftables\.\n.*^apt-get got: install .* nftables$/ms);
  expect(screen).toContain('started, now and at every boot');
});

it('starts no server if its packages cannot be installed', async () => {
  const { screen, after } = await init(`${served}; export APT_STATUS=100`, '--yes');
  expect(screen).toContain('  apt-get install nftables && farm unit --install\n');
  expect(screen).not.toContain('started, now and at every boot');
  expect(after).toMatch(/^status 2;/);
});

it.each([
  ['the answer is no', '', ['\r', '\r', '\r', '\r'], 'missing packages openssh-client.\nBuild the image', 0],
  ['apt-get fails', '', ['\r', '\r', '\r', 'y\r'], 'apt-get ended with 100', 2],
  ['there is no terminal', '</dev/null', [], 'next: farm image build, ', 0],
])('names the missing packages if %s', async (_, options, answers, words, status) => {
  const { screen, after } = await init(`${lacking}; export APT_STATUS=100`, options, ...answers);
  expect(screen).toContain(words);
  expect(screen).toContain('and to serve real PCs:\n  apt-get install openssh-client\n');
  expect(after).toBe(`status ${status}; farms: room; ${untouched}`);
});

it('keeps the farm, and names the command, if the image cannot be built', async () => {
  const recipe = 'mkdir /srv/room; echo "from: nothing" >/srv/room/own.yaml';
  const { screen, after } = await init(recipe, '--image own || { ls /srv/room; exit 2; }', '\r', '\r', '\r', 'y\r');
  expect(screen).toMatch(/^farm: .*nothing.*^next: farm image build own, .*\bfarm\.yaml\b/ms);
  expect(after).toBe(`status 2; farms: room; ${untouched}`);
});

it.each([
  ['the answer is no', '', '', ['\r', '\r', '\r', '\r'], 0, 'ip addr add 10.11.0.1/24 dev eth1'],
  ['the NIC leads to the internet', '', '--interface eth0 --yes', [], 0, 'farm doctor   # finds the other DHCP server'],
  [
    'the NIC has another address',
    '',
    '--interface eth0 --address 10.11.0.1/24 --yes',
    [],
    0,
    'ip addr add 10.11.0.1/24 dev eth0',
  ],
  [
    'no known program manages the network',
    'RUNNING=',
    '--yes',
    [],
    2,
    'none of NetworkManager, systemd-networkd, ifupdown runs here',
  ],
  [
    'ifupdown has settings for the NIC',
    'echo iface eth1 inet dhcp >>/etc/network/interfaces',
    '--yes',
    [],
    2,
    'has settings for eth1 already',
  ],
  [
    'ifupdown would not read the file',
    ': >/etc/network/interfaces',
    '--yes',
    [],
    2,
    'has no line "source /etc/network/interfaces.d/*"',
  ],
  [
    'ifup fails',
    'echo nonsense >>/etc/network/interfaces',
    '--yes',
    [],
    2,
    'eth1 did not get its address: ifup ended with 1',
  ],
])('creates the farm without reconfiguring the host if %s', async (_, change, options, answers, status, words) => {
  const { screen, after } = await init(change, options, ...answers);
  expect(screen).toContain(words);
  expect(after).toBe(`status ${status}; farms: room; ${untouched}`);
});

it.each([
  ['a NIC is typed wrongly', third, '', ['eht1\r'], 2, '"eht1" is not one of the interfaces eth0, eth1, eth2'],
  ['Ctrl-C is pressed', third, '', ['\x03'], 130, 'Which interface'],
  ['--yes would have to guess the NIC', third, '--yes', [], 2, 'which interface is connected to the PCs: eth1, eth2'],
  [
    '--yes names no NIC of this machine',
    '',
    '--interface eht1 --yes',
    [],
    2,
    'this machine has no interface eht1; it has eth0, eth1',
  ],
  ['the image is typed wrongly', '', '--image clasroom', [], 2, 'did you mean classroom?'],
])('creates nothing if %s', async (_, change, options, answers, status, words) => {
  const { screen, after } = await init(change, options, ...answers);
  expect(screen).toContain(words);
  expect(after).toBe(`status ${status}; farms: ; ${untouched}`);
});
