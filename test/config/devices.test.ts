// Tests the keys `interfaces`, `mounts` and `disks`: inheritance, addresses, and what is refused.
import { expect, it } from 'vitest';
import { parseFarm } from '../../src/config/config.ts';
import { interfaceAddress } from '../../src/config/devices/interfaces.ts';
import { configWarnings } from '../../src/config/warnings.ts';
import { rackYaml } from '../support/rack-yaml.ts';

const farmWith = (...parts: Parameters<typeof rackYaml>) => parseFarm(rackYaml(...parts), '/srv/rack');
const store = 'interfaces: { store: { nic: eno2, range: 10.20.0.250-10.20.1.250/16, mtu: 9000 } }';

it('gives each node the address of its id, unless it has its own or has dropped the interface', () => {
  const addresses = (own: string) =>
    farmWith(store, own).nodes.map((node) =>
      node.profile.interfaces.map((each) => [interfaceAddress(each, node)?.address, each.mtu]).join(),
    );
  expect(addresses('')).toEqual(['10.20.0.250,9000', '10.20.1.2,9000']);
  expect(addresses('interfaces: { store: { address: 10.20.7.7/16 } }')).toEqual(['10.20.7.7,9000', '10.20.1.2,9000']);
  expect(addresses('interfaces: { store: false }')).toEqual(['', '10.20.1.2,9000']);
});

it.each([
  ['a: { nic: eth1 }', 'can change with every boot'],
  ['a: { nic: "eno1\\nName=*" }', 'expected a MAC address in quotes, or a stable name'],
  ['a: { nic: eno2, mut: 9000 }', 'mtu'],
  ['a: { mtu: 9000 }', 'a new interface needs one of'],
  ['a: { nic: eno2, vlan: 4 }', 'both `nic` and `vlan`'],
  ['a: { nic: "52:54:00:00:07:07" }', 'is a NIC of n1'],
  ['a: { bond: lacp, ports: [eno1, eno1] }', 'listed twice'],
  ['a: { nic: eno2, ports: [eno3] }', '`ports` needs `bond`'],
  ['a: { bond: lacp }', 'a bond needs `ports`'],
  ['eth0: { vlan: 4 }', 'may be taken'],
  ['boot: { bond: lacp }', 'the bond has only one NIC'],
  ['boot: { vlan: 4 }', 'remove `vlan`'],
  ['a: { nic: "52:54:00:00:00:01" }', 'is the boot NIC'],
  ['a: { nic: eno2 }, boot: { bond: lacp, ports: [eno1, eno2] }', 'eno2 also belongs to the interface boot'],
  ['a: { vlan: 4, on: eno2 }', 'must name an entry'],
  ['a: { vlan: 4, on: a }', 'a VLAN needs a NIC or a bond'],
  ['a: { vlan: 4 }, b: { vlan: 4 }', 'a is VLAN 4 on boot already'],
  ['a: { vlan: 4, mtu: 9000 }', 'larger than that of boot'],
  ['a: { vlan: 4, range: 10.20.0.1-10.20.0.8/24 }', 'for node n9: the range has no address for the id 9'],
  ['a: { vlan: 4, range: 10.20.0.1-10.20.1.8/24 }', 'two addresses of one subnet'],
  ['a: { vlan: 4, range: 10.20.0.0-10.20.0.99/24 }', "the subnet's own or broadcast address"],
  ['a: { vlan: 4, range: 10.20.0.1-10.20.0.99/8 }', 'overlaps the boot network'],
  ['a: { vlan: 4, address: 10.20.0.1/24 }', 'is the address of n1-a already'],
  ['boot: { routes: [{ to: default, via: 10.9.0.1 }] }', 'not in the subnet'],
  ['a: { vlan: 4, address: dhcp, routes: [{ to: 10.11.0.1/32, via: 10.9.0.1 }] }', 'could cut the node off'],
])('refuses the interfaces %s', (entries, message) => {
  expect(() => farmWith(`interfaces: { ${entries} }`)).toThrow(message);
});

it.each([
  ['mounts: { /home: "nas:/home" }', "remove it from the profile's `shared`"],
  ['mounts: { /etc: "nas:/etc" }', '/etc cannot be mounted'],
  ['mounts: { data: "nas:/data" }', 'expected an absolute path'],
  ['mounts: { /data: //nas/data }', 'other file systems need `type`'],
  ['mounts: { /data: "nas:/my data" }', 'expected one word'],
  ['mounts: { /data: { type: ceph } }', 'needs `from`'],
  ['disks: { a: { scratch: /scratch } }', 'farm never chooses one'],
  ['disks: { a: { device: /dev/sd*, swap: 1g } }', 'expected a whole disk'],
  ['disks: { a: { device: /dev/nvme0n1p2, swap: 1g } }', 'not a partition'],
  ['disks: { a: { device: /dev/sda } }', 'expected `scratch` or `swap`'],
  ['disks: { a: { device: /dev/sda, scratch: /home/tmp } }', 'collides with the mount at /home'],
  ['disks: { a: { device: /dev/sda, swap: 1g }, b: { device: /dev/sda, scratch: /tmp } }', 'is the disk a already'],
])('refuses %s', (keys, message) => {
  expect(() => farmWith(keys)).toThrow(message);
});

it('refuses to remove an entry that is not inherited', () => {
  expect(() => farmWith(store, 'interfaces: { stoer: false }')).toThrow(/no inherited stoer.*store/);
});

it('refuses swap on a disk in a sealed farm', () => {
  const text = rackYaml('disks: { a: { device: /dev/sda, swap: 1g } }').replace('sealed: false', 'sealed: true');
  expect(() => parseFarm(text, '/srv/rack')).toThrow("users' memory would stay readable");
});

it('warns of kernel arguments for another initramfs', () => {
  expect(configWarnings(farmWith('kernel_args: [quiet, ip=dhcp]'))).toEqual([
    {
      message: "kernel_args of node n1: farm's initramfs ignores ip=dhcp",
      hint: expect.stringContaining('interfaces'),
    },
  ]);
});

it.each([
  ['/dev/sda', true],
  ['/dev/nvme0n1', true],
  ['/dev/disk/by-path/pci-0000:00:17.0-ata-1', false],
  ['/dev/mapper/stripe', false],
])('warns of the disk %s: %s', (device, warns) => {
  const warnings = configWarnings(farmWith(`disks: { a: { device: "${device}", scratch: /a } }`));
  expect(warnings.map(({ message }) => message.split(' can ')[0])).toEqual(warns ? [`disks of n[1,9]: ${device}`] : []);
});
