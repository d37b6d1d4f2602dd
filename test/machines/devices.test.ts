// One boot of a node with a bond under its root, a second NIC, a VLAN, mounts and local disks.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parseDocument } from 'yaml';
import { mac } from '../../src/base/addresses.ts';
import type { Lab } from '../../src/lab/lab.ts';
import { setCable } from '../support/cables.ts';
import { farm, labOf, makeFarm, onConsole } from '../support/farm-under-test.ts';
import { itInLongForm } from '../support/long-form.ts';

const nic = (number: number) => mac(`52:54:00:aa:60:0${number}`);
const settings = {
  shared: ['/srv'],
  kernel_args: ['systemd.mask=farm-agent.service'],
  interfaces: {
    boot: { bond: 'active-backup', ports: [nic(0), 'enp0s3'] },
    store: {
      nic: 'enp0s4',
      range: '10.78.0.11-10.78.0.99/24',
      mtu: 9000,
      routes: [{ to: '10.90.0.0/16', via: '10.78.0.1' }],
    },
    pair: { bond: 'active-backup', ports: [nic(3), 'enp0s6'], address: '10.79.0.7/24' },
    campus: { vlan: 42, range: '10.80.0.11-10.80.0.99/24' },
  },
  mounts: { '/data': { from: '10.11.0.1:/srv', options: 'ro,vers=3,proto=tcp,port=2049,mountport=2049,nolock' } },
  disks: {
    local: { device: '/dev/disk/by-id/virtio-lab1', scratch: '/scratch', swap: '16m' },
    used: { device: '/dev/disk/by-id/virtio-lab2', scratch: '/more' },
    twice: { device: '/dev/disk/by-path/pci-0000:00:07.0', scratch: '/again' },
  },
};
const files = {
  'shared/srv/hello': 'hello\n',
  'overlays/root/etc/fstab': 'tmpfs /own tmpfs size=1m 0 0\n',
  // This would take the address from the boot NIC, and its ports from the bond.
  'overlays/root/etc/systemd/network/80-all.network': '[Match]\nName=e* boot\n[Network]\nDHCP=no\n',
};

let lab: Lab;
let disks: readonly string[];
let digests: string;
let keyFile: string;

const n1 = (line: string): Promise<string> => onConsole(lab, 'n1', line, 500);
const digestsOfOtherDisks = (): string => execFileSync('sha256sum', disks.slice(1), { encoding: 'utf8' });

beforeAll(async () => {
  const directory = makeFarm('devices-test');
  keyFile = join(directory, 'state/ssh-key');
  farm(directory, 'add-node', nic(0));
  const config = parseDocument(readFileSync(join(directory, 'farm.yaml'), 'utf8'));
  for (const [key, value] of Object.entries(settings)) config.setIn(['profiles', 'default', key], value);
  for (const [path, text] of Object.entries({ ...files, 'farm.yaml': String(config) })) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), text);
  }
  disks = [Buffer.alloc(0), windowsBootRecord(), Buffer.alloc(0)].map((start, index) => {
    const file = join(directory, `disk${index + 1}`);
    writeFileSync(file, start);
    truncateSync(file, 96 * 1024 ** 2);
    return file;
  });
  digests = digestsOfOtherDisks();
  const otherMacs = [1, 2, 3, 4].map(nic);
  lab = await labOf(directory, { machines: [{ name: 'n1', mac: nic(0), firmware: 'bios', otherMacs, disks }] });
  for (const address of ['10.78.0.1/24', '10.79.0.1/24'])
    await lab.exec('ip', ['address', 'add', address, 'dev', 'farm0']);
  await n1('systemctl is-system-running --wait; true');
});

afterAll(() => lab?.down());

/** Returns an MBR with one NTFS partition. */
function windowsBootRecord(): Buffer {
  const sector = Buffer.alloc(512);
  sector.writeUInt8(0x07, 450);
  sector.writeUInt32LE(2048, 454);
  sector.writeUInt32LE(65_536, 458);
  sector.writeUInt16LE(0xaa55, 510);
  return sector;
}

test('the interfaces have their ports, addresses, MTU, routes and names', async () => {
  expect(await n1('systemctl is-active farm-network || journalctl -o cat -u farm-network')).toBe('active');
  expect(await n1("ip -4 -o address show scope global | awk '{ print $2, $4 }' | sort")).toBe(
    'boot 10.11.0.11/24\ncampus 10.80.0.11/24\neth2 10.78.0.11/24\npair 10.79.0.7/24',
  );
  expect(await n1('cd /sys/class/net; echo */lower_*; cat eth2/mtu; cd')).toBe(
    'boot/lower_eth0 boot/lower_eth1 campus/lower_boot pair/lower_eth3 pair/lower_eth4\n9000',
  );
  expect(await n1('ip -c=never route get 10.90.0.5; ip -d link show campus')).toMatch(
    /via 10.78.0.1 dev eth2.*802.1Q id 42 /s,
  );
  expect(await n1('ping -c 1 -w 60 10.78.0.1 && ping -c 1 -w 60 10.79.0.1 && getent hosts n1-store')).toMatch(
    /10.78.0.11 +n1-store.farm.lan n1-store$/,
  );
});

test("the mounts of farm.yaml and of the overlay's fstab are all there", async () => {
  expect(await n1('cat /srv/hello /data/hello; findmnt -no FSTYPE /own')).toBe('hello\nhello\ntmpfs');
});

test('a blank disk becomes scratch space and swap', async () => {
  expect(await n1('findmnt -no FSTYPE /scratch; stat -c %a /scratch; grep -c ^/dev/vd /proc/swaps')).toBe(
    'ext4\n1777\n1',
  );
  expect(await n1('echo kept > /scratch/file; umount /scratch; farm-disk start local; cat /scratch/file')).toBe('kept');
});

test('a wipe changes nothing on a disk that is in use, or that another entry names', async () => {
  const wipes = '(cd /scratch; farm-disk wipe local --yes) 2>&1; farm-disk wipe twice --yes 2>&1';
  expect(await n1(`${wipes}; cat /scratch/file; grep -c ^/dev/vd /proc/swaps`)).toMatch(
    /nothing was erased.*is the disk local.*\nkept\n1$/s,
  );
});

test('a disk with other data is untouched until it is wiped, and one that is not named is never touched', async () => {
  expect(await n1('journalctl -o cat -u farm-disks')).toContain('used: /dev/disk/by-id/virtio-lab2 holds other data');
  expect(await n1('farm-disk wipe used 2>&1; echo $?; sync')).toMatch(/nothing was erased.*\n1$/);
  expect(digestsOfOtherDisks()).toBe(digests);
  expect(await n1('farm-disk wipe used --yes; findmnt -no FSTYPE /more')).toMatch(/is erased and set up\next4$/);
  expect(digestsOfOtherDisks().split('\n')[1]).toBe(digests.split('\n')[1]);
});

itInLongForm(
  "disks with the kernel's names keep their mount points in the other order, also one that 0.4.0 set up",
  async () => {
    const table = 'a /dev/one 0 ext4 /scratch\\nb /dev/two 0 ext4 /more\\n';
    // The wipe has restarted this unit, which would mount the disks again.
    await n1('systemctl stop farm-disks; echo more > /more/file');
    await n1(`umount /scratch /more && printf '${table}' > /etc/farm/disks`);
    await n1('e2label /dev/vda2 farm-scratch; swapoff /dev/vda1; swaplabel -L farm-swap /dev/vda1');
    await n1('e2label /dev/vdb1 "farm-$(echo /dev/two | sha256sum | cut -c 1-7)"');
    await n1('ln -s vdb /dev/one; ln -s vda /dev/two');
    expect(await n1('farm-disk start 2>&1; cat /scratch/file /more/file')).toBe('kept\nmore');
    expect(await n1('e2label /dev/vda2')).toMatch(/^farm-[0-9a-f]{7}$/);
  },
);

itInLongForm('a network mount that fails is tried again, though no target has failed', async () => {
  await n1('systemctl stop data.mount; mount --bind /bin/false /usr/sbin/mount.nfs; systemctl start data.mount; true');
  expect(await n1('systemctl is-active data.mount; umount -i -l /usr/sbin/mount.nfs')).toBe('failed');
  expect(await n1('for i in $(seq 60); do test -e /data/hello || sleep 1; done; cat /data/hello')).toBe('hello');
});

test("root logs in by farm's own file of keys, whoever owns /root", async () => {
  await n1('chown 1000 /root');
  const options = [
    '-F',
    'none',
    '-o',
    'BatchMode=yes',
    '-o',
    'StrictHostKeyChecking=no',
    '-o',
    'UserKnownHostsFile=/dev/null',
  ];
  const count = 'grep -c ^ssh- .ssh/authorized_keys /etc/ssh/farm_authorized_keys';
  const found = await lab.exec('ssh', [...options, '-i', keyFile, 'root@10.11.0.11', count]);
  await n1('chown 0 /root');
  expect(String(found).trim().split('\n')).toEqual(['.ssh/authorized_keys:0', '/etc/ssh/farm_authorized_keys:1']);
});

test('the root survives a restart of systemd-networkd, and the loss of its first cable', async () => {
  const write = 'date > /root/mark && sync /root/mark && cat /sys/class/net/boot/bonding/active_slave';
  expect(await n1(`systemctl stop systemd-networkd.socket systemd-networkd; ${write}`)).toBe('eth0');
  expect(await n1(`systemctl restart systemd-networkd farm-network && ${write}`)).toBe('eth0');
  await setCable(lab, 'n1', 0, 'out');
  expect(await n1(write)).toBe('eth1');
});
