// Pulls the cable between two servers whose systemd-networkd removes the address with the carrier. DRBD and Corosync run
// with the files of `farm unit --ha`, without Pacemaker.
import { afterAll, beforeAll, expect, it } from 'vitest';
import { makeFarm } from '../support/farm-under-test.ts';
import { haSetting, steps } from '../support/ha-chapter.ts';
import { until } from './failover/emulated-pc.ts';
import { Room } from './failover/room.ts';
import { clusterRoot } from './failover/server-disk.ts';

const farmYaml = `name: lab\nsealed: false\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24 } }\n${haSetting}`;
const room = new Room('mirror-cable');

/** systemd-networkd waits for a NIC's entry in the database of udev, which does not run on these servers. */
const startNetworkd = /* sh */ `set -e
address=$(ip -4 -brief address show link0 | grep -o '192[0-9./]*')
printf '[Match]\\nName=link0\\n[Network]\\nAddress=%s\\n' "$address" >/etc/systemd/network/link.network
mkdir -p /run/udev/data
echo I:1 >"/run/udev/data/n$(cat /sys/class/net/link0/ifindex)"
systemctl daemon-reload
systemctl restart systemd-networkd`;

const onBoth = (command: string) => Promise.all(room.servers.map((server) => server.ssh(command)));
const bothReach = (test: string) => onBoth(`timeout 180 sh -c 'until ${test}; do sleep 2; done'`);
const isConnected = 'grep -q cs:Connected /proc/drbd';

async function setCable(state: 'on' | 'off'): Promise<void> {
  for (const server of room.servers) server.setCarrier('sync', state);
  await bothReach(`${state === 'off' ? '!' : ''} ip address show link0 | grep -q 192.168`);
}

beforeAll(async () => {
  makeFarm('mirror-cable-images');
  const masked = ['pacemaker', 'corosync', 'corosync-qdevice', 'sbd'].map((name) => `${name}.service`);
  room.start(room.servers, { root: clusterRoot(), farmYaml, images: [], masked });
  for (const server of room.servers) await until(`${server.name} has booted`, () => server.succeeds('true'));
  for (const { command } of steps.filter((step) => /--ha|cp -r/.test(step.command))) await room.one.ssh(command);
  await onBoth(`${startNetworkd}; drbdadm create-md farm; drbdadm up farm`);
  await bothReach(isConnected);
});

afterAll(() => room.close());

it('DRBD alone gives up, and connects again by the hint of farm doctor', async () => {
  await setCable('off');
  await bothReach('grep -q cs:StandAlone /proc/drbd');
  await setCable('on');
  await onBoth('drbdadm adjust farm');
  await bothReach(isConnected);
});

it('with the unit that Pacemaker wants, DRBD reconnects, also if it has started without the cable', async () => {
  await onBoth(
    'systemctl start "$(sed -n s/^Wants=//p /etc/systemd/system/pacemaker.service.d/farm.conf)" && corosync',
  );
  await setCable('off');
  await bothReach('grep -qE "cs:(WFConnection|StandAlone)" /proc/drbd');
  await room.two.ssh('drbdadm down farm && drbdadm up farm');
  expect(await onBoth('drbdadm cstate farm')).toEqual(['WFConnection\n', 'WFConnection\n']);
  await setCable('on');
  await bothReach(isConnected);
});

it('Corosync has both its links again', async () => {
  await bothReach('[ "$(corosync-cfgtool -s | grep -cw connected)" = 2 ]');
});
