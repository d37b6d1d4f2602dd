// `dhcp: proxy` beside a real dnsmasq that gives the PCs other addresses than farm.yaml has. Needs root.
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { fetchStatus } from '../../../src/cli/farm-status.ts';
import { loadFarm } from '../../../src/config/config.ts';
import { macs, type Pc, WiredRoom } from '../support/wired-room.ts';

const room = new WiredRoom('prx');
const note = join(room.top, 'note');

/** rpcinfo(8) calls NFS's NULL procedure. The port is the last two numbers of the address: 8 * 256 + 1. */
const nullCallByUdp = 'timeout 2 rpcinfo -T udp -a 10.11.0.1.8.1 100003 3 && echo answered || echo unavailable';

/** The school's server gives each PC the address with this last number, and the PC takes it. */
async function boot(...pcs: readonly (readonly [Pc, number])[]): Promise<void> {
  const hosts = pcs.map(([pc, number]) => `--dhcp-host=${macs[pc]},10.11.0.${number}`);
  const options = ['--conf-file=/dev/null', '--port=0', '--pid-file=', '--leasefile-ro', '--no-ping', ...hosts];
  const school = room.start('other', 'dnsmasq', '--keep-in-foreground', '--dhcp-range=10.11.0.0,static', ...options);
  for (const [pc, number] of pcs) expect(await room.lease(pc)).toContain(`10.11.0.${number},`);
  school.kill();
  await once(school, 'exit');
}

function configured(): readonly string[] {
  return loadFarm(room.directory).nodes.map(({ address }) => address);
}

beforeAll(async () => {
  await room.build('dhcp: proxy');
  room.plugIn('other');
  room.ip('other', 'addr add 10.11.0.2/24 dev eth0');
  writeFileSync(note, 'written by n1\n');
  await room.serve();
});

afterAll(() => room.remove());

it('a PC with a new address gets its root and the shared paths at its first attempt', async () => {
  await boot(['n1', 101]);
  expect(await room.nfs('n1', 'nfs-cat URL/etc/hostname')).toMatch(/^n1\n/);
  expect(await room.nfs('n1', `nfs-cp ${note} URL/etc/note`)).toContain('status 0');
  expect(await room.nfs('n1', `nfs-cp ${note} URL/home/note`, 1000)).toContain('status 0');
  expect(room.logged('node.readdressed')).toMatchObject([{ node: 'n1', from: '10.11.0.11', to: '10.11.0.101' }]);
  expect(readFileSync(join(room.directory, 'farm.yaml'), 'utf8')).toContain('# A farm of diskless machines.');
});

it("an editor's older copy of farm.yaml takes effect, but a running PC keeps its address", async () => {
  const path = join(room.directory, 'farm.yaml');
  writeFileSync(
    path,
    readFileSync(path, 'utf8').replace('10.11.0.101', '10.11.0.11').replace('farm.lan', 'school.test'),
  );
  await expect.poll(() => room.logged('node.address-kept')).toMatchObject([{ node: 'n1', written: '10.11.0.11' }]);
  await expect.poll(() => room.nfs('n1', 'nfs-cat URL/etc/hosts')).toContain('10.11.0.101\tn1.school.test n1\n');
  expect(room.logged('node.readdressed')).toHaveLength(1);
  room.edit('school.test', 'farm.lan');
});

it("a PC with another's old address is still itself, and the cluster's map follows", async () => {
  await boot(['n1', 12], ['n2', 101]);
  const [one, two] = await Promise.all([
    room.nfs('n1', 'nfs-cat URL/etc/note'),
    room.nfs('n2', 'nfs-cat URL/etc/hostname'),
  ]);
  expect(one).toMatch(/^written by n1\n/);
  expect(two).toMatch(/^n2\n/);
  expect(await room.nfs('n2', 'nfs-cat URL/etc/note')).not.toContain('written by n1');
  expect(configured()).toEqual(['10.11.0.12', '10.11.0.101']);
  expect(room.logged('node.disrupted')).toEqual([]);
  expect(await room.nfs('n2', 'nfs-cat URL/etc/hosts')).toContain('10.11.0.12\tn1.farm.lan n1\n');
  expect(await room.nfs('n2', 'nfs-cat URL/etc/openmosix.map')).toMatch(/^2\s+10\.11\.0\.101\s/m);
});

it('a boot menu and a report find the node too', async () => {
  await boot(['n1', 103], ['n2', 104]);
  expect(await room.sh('n1', 'curl -s "http://10.11.0.1/stage?stage=initramfs"')).toContain('noted');
  expect(await room.sh('n2', 'curl -s tftp://10.11.0.1/boot/n2.ipxe')).toContain('#!ipxe');
  expect(room.logged('node.stage')).toMatchObject([{ node: 'n1' }]);
  expect(configured()).toEqual(['10.11.0.103', '10.11.0.104']);
});

it("a boot ROM with a lease of its own, as from ISC's server, gets its loader and changes no address", async () => {
  await boot(['n2', 105]);
  expect(await room.sh('n2', 'curl -s tftp://10.11.0.1/ipxe.efi')).toContain('a loader');
  expect(configured()).toEqual(['10.11.0.103', '10.11.0.104']);
});

it("a phone's DHCP request is not listed among the unknown machines, but a boot ROM's is", async () => {
  const ask = (vendor: string) => room.sh('other', `busybox udhcpc -i eth0 -V ${vendor} -s /bin/true -fnq -t 1 -T 1`);
  await ask('android-dhcp-14');
  expect((await fetchStatus(room.directory)).unknown).toEqual([]);
  await ask('PXEClient:Arch:00000:UNDI:002001');
  expect((await fetchStatus(room.directory)).unknown).toHaveLength(1);
});

it('a machine that is no node changes nothing', async () => {
  expect(await room.sh('other', 'curl -s "http://10.11.0.1/stage?stage=up"')).toContain('is not a node');
  expect(configured()).toEqual(['10.11.0.103', '10.11.0.104']);
});

it("a stranger that has got a node's address gets nothing of that node, by TCP or UDP", async () => {
  room.ip('n1', 'addr flush dev eth0');
  room.ip('other', 'addr flush dev eth0');
  room.ip('other', 'addr add 10.11.0.103/24 dev eth0');
  expect(await room.nfs('other', 'nfs-cat URL/etc/note')).not.toContain('written by n1');
  expect(await room.sh('other', 'curl -s http://10.11.0.1/boot/n1/overlay.tar')).toContain('another MAC address');
  expect(await room.sh('other', nullCallByUdp)).toContain('unavailable');
  expect(room.logged('node.address-taken')).toMatchObject([{ node: 'n1', address: '10.11.0.103' }]);

  room.ip('other', 'addr flush dev eth0');
  room.ip('n1', 'addr add 10.11.0.103/24 dev eth0');
  expect(await room.sh('n1', nullCallByUdp)).toContain('answered');
  expect(await room.nfs('n1', 'nfs-cat URL/etc/note')).toMatch(/^written by n1\n/);
});

it("what a stranger downloads at a node's address is not taken for that node's boot", async () => {
  const n1 = async () => (await fetchStatus(room.directory)).nodes[0];
  room.ip('n1', 'addr flush dev eth0');
  room.ip('other', 'addr add 10.11.0.103/24 dev eth0');
  await room.sh('other', 'curl -s tftp://10.11.0.1/phone.cfg');
  expect((await n1())?.problem).toBeUndefined();
  expect(await room.sh('other', 'for _ in 1 2 3; do curl -s tftp://10.11.0.1/ipxe.efi; done')).toContain('a loader');
  expect(await n1()).toMatchObject({ stage: 'root', problem: { cause: 'address-taken' } });
  // The PC may be the node with another NIC, which would then still be in its loop.
  expect((await n1())?.problem?.reason).toContain('loads the loader ipxe.efi again and again');
});
