// Imports interfaces, mounts, disks and BMCs from Warewulf and xCAT.
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { importFarm } from './import-farm.ts';

const lab = importFarm();
const one = '02:00:00:00:00:01';
const two = '02:00:00:00:00:02';
const three = '02:00:00:00:00:03';
const written = () => parse(lab.text()).nodes.n1;
const configure = (text: string) => lab.write('farm.yaml', `${lab.text()}${text}\n`);
const warewulf = (devices: string, rest = ''): string => `nodes:
  n1:
    network devices:
      default: { device: eno1, hwaddr: "${one}", ipaddr: 10.0.0.1 }
      ${devices}
    ${rest}
`;
const fabric = 'ib: { type: InfiniBand, device: ib0, ipaddr: 10.8.0.1, netmask: 255.255.0.0, mtu: "4092" }';
const bmc = 'ipmi: { ipaddr: 10.7.0.1, <<: { username: op, password: hunter2 } }';
const fstab = (line: string): string => warewulf('', `resources: { fstab: [{ ${line} }] }`);
const disk = `disks: { /dev/sda: { wipe_table: true, partitions: { a: { number: 1, size_mib: "512" }, b: {} } } }
    filesystems:
      /dev/sda1: { format: swap, path: swap }
      /dev/disk/by-partlabel/b: { format: xfs, path: /scratch, wipe_filesystem: true }`;

/** Also checks that no password gets out, and that a second import changes nothing. */
async function take(list: string): Promise<string> {
  const printed = await lab.take(list);
  const text = lab.text();
  expect(printed + text).not.toContain('hunter2');
  expect(await lab.take(list)).toContain('unchanged: n');
  expect(lab.text()).toBe(text);
  return printed;
}

describe('a Warewulf list', () => {
  it('gives a node its bond, VLAN, NIC, InfiniBand port and routes', async () => {
    const printed = await take(`nodeprofiles:
  default:
    network devices:
      default: { type: Bond, device: bond0, mtu: "9000", tags: { mode: 4, miimon: 50 } }
nodes:
  n1:
    profiles: [default]
    network devices:
      default: { ipaddr: 10.0.0.1 }
      a: { hwaddr: "${one}", tags: { master: bond0 } }
      b: { hwaddr: "${two}", tags: { master: bond0 } }
      bond0.7: { ipcidr: 10.5.0.1/24, mtu: 9000 }
      Data_Net:
        { hwaddr: "${three}", ipcidr: 10.6.0.1/24, gateway: 10.6.0.9, tags: { route1: "10.9.0.0/16,10.6.0.8", route2: "x,y" } }
      ${fabric}`);
    const routes = [
      { to: '10.9.0.0/16', via: '10.6.0.8' },
      { to: '0.0.0.0/0', via: '10.6.0.9' },
    ];
    expect(written().interfaces).toEqual({
      boot: { bond: '802.3ad', mtu: 9000 },
      vlan7: { vlan: 7, on: 'boot', address: '10.5.0.1/24', mtu: 9000 },
      'data-net': { nic: three, address: '10.6.0.1/24', routes },
      ib: { infiniband: 'ib0', address: '10.8.0.1/16', mtu: 4092 },
    });
    expect(printed).toContain('settings network devices.default.tags.miimon');
    expect(printed).toContain('the route to x of network device Data_Net');
  });

  it('gives a node its mounts', async () => {
    await take(fstab('spec: "nas:/a", file: /data.old/, vfstype: nfs, mntops: "defaults,ro"'));
    expect(written().mounts).toEqual({ '/data.old': { from: 'nas:/a', options: ['ro'] } });
  });

  it('gives a node its disk without the wipe flags', async () => {
    expect(await take(warewulf('', disk))).toMatch(/wipe_table.*wipe_filesystem[\s\S]*if they are blank/);
    expect(written().disks).toEqual({ sda: { device: '/dev/sda', swap: '512m', scratch: '/scratch', format: 'xfs' } });
  });

  it('warns once of a disk name that can change', async () => {
    expect(await lab.take(warewulf('', disk))).toMatch(/disks of n1: \/dev\/sda can be another disk.*\n.*by-path/);
    expect(await lab.take(warewulf('', disk))).not.toContain('by-path');
  });

  it('loses only the swap partition in a sealed farm', async () => {
    lab.write('farm.yaml', lab.text().replace('sealed: false', 'sealed: true'));
    expect(await take(warewulf('', disk))).toMatch(/filesystem swap: .*sealed/);
    expect(written().disks).toEqual({ sda: { device: '/dev/sda', scratch: '/scratch', format: 'xfs' } });
  });

  it.each([
    ['can change with every boot', warewulf('x: { device: eth1, ipcidr: 10.6.0.1/24 }')],
    ['overlaps the boot network', warewulf('x: { device: eno2, ipcidr: 10.0.3.1/24 }')],
    ['the boot NIC has one address', warewulf('x: { device: eno1, ipcidr: 10.6.0.1/24 }')],
    ['no valid netmask', warewulf('x: { device: eno2, ipaddr: 10.6.0.1 }')],
    ['not started at boot', warewulf('x: { device: eno2, ipcidr: 10.6.0.1/24, onboot: false }')],
    ['of the type bridge', warewulf('x: { type: bridge }')],
    ["Warewulf's server", fstab('spec: "warewulf:/opt", file: /opt')],
    ['farm serves /home itself', fstab('spec: "nas:/home", file: /home')],
    ['/etc cannot be mounted', fstab('spec: "nas:/etc", file: /etc')],
    ['it has a password', fstab('spec: //nas/a, file: /a, vfstype: cifs, mntops: password=hunter2')],
    ['settings ipmi, disks, resources', warewulf('', 'ipmi: 3\n    disks: [a]\n    resources: b')],
    ['the BMC: it has no `ipaddr`', warewulf('', 'ipmi username: op')],
    ['chooses `power: redfish`', warewulf('', bmc)],
  ])('imports the bare node and says: %s', async (reason, list) => {
    configure('profiles: { default: { shared: [/home], power: redfish } }');
    expect(await take(list)).toContain(reason);
    expect(written()).toEqual({ id: 1, mac: one, ip: '10.0.0.1' });
  });

  it('has one line for what many nodes lose', async () => {
    const nodes = [one, two, three].map(
      (mac, index) => `  n${index + 1}:\n    network devices: { default: { hwaddr: "${mac}" }, ${fabric} }\n`,
    );
    expect((await take(`nodes:\n${nodes.join('')}`)).match(/not imported.*/g)).toEqual([
      'not imported: list:4: n[2-3]: network device ib: 10.8.0.1 is an address of n1 already',
    ]);
  });

  it('updates addresses, and keeps what the administrator has set', async () => {
    const list = warewulf(fabric, bmc);
    expect(await take(list)).toMatch(/ipmi\.password[\s\S]*n1: farm power uses Wake-on-LAN instead of the BMC/);
    lab.write('farm.yaml', lab.text().replace('user: op', 'user: op, password_file: pw').replace('4092', '2044'));
    const printed = await take(list.replace('10.7.0.1', '10.7.0.2'));
    expect(printed).toContain('n1: power.ipmi.address 10.7.0.1 -> 10.7.0.2');
    expect(printed).toContain('keeps its different `interfaces.ib.mtu`');
    expect(written().power).toEqual({ ipmi: { address: '10.7.0.2', user: 'op', password_file: 'pw' } });
    expect(written().interfaces.ib.mtu).toBe(2044);
  });

  it.each([
    ['in braces', `nodes: { n1: { id: 1, mac: "${one}", ip: 10.0.0.1 } }`],
    ['to false', `nodes:\n  n1: { id: 1, mac: "${one}", ip: 10.0.0.1, interfaces: { ib: false } }`],
    ['shared as &a', `nodes:\n  n1: { id: 1, mac: "${one}", ip: 10.0.0.1, interfaces: &a {} }`],
  ])('leaves farm.yaml alone and says: %s', async (reason, nodes) => {
    configure(nodes);
    const text = lab.text();
    expect(await take(warewulf(fabric))).toContain(reason);
    expect(lab.text()).toBe(text);
  });
});

describe('an xCAT list', () => {
  it('gives a node the interfaces, routes and BMC of its stanza', async () => {
    const printed = await take(`n1:
  objtype=node
  mac=${one}|${two}
  ip=10.0.0.1
  mgt=ipmi
  bmc=n1-bmc
  bmcpassword=hunter2
  nicips.bond0=10.0.0.1
  nictypes.bond0=bond
  nicdevices.bond0=eth0|eth1
  nicextraparams.bond0=BONDING_OPTS="mode=1;miimon=50" MTU=9000
  nictypes.bond1=bond
  nicdevices.bond1=ens1|ens2
  nicips.bond1.7=10.5.0.1
  nicnetworks.bond1.7=10_5_0_0-255_255_255_0
  nicips.ib0=|(f($1))|
  routenames=far,lost
far:
  objtype=route
  net=10.9.0.0
  mask=255.255.0.0
  gateway=10.5.0.9`);
    expect(written().interfaces).toEqual({
      boot: { bond: 'active-backup', mtu: 9000 },
      bond1: { bond: '802.3ad', ports: ['ens1', 'ens2'] },
      vlan7: { vlan: 7, on: 'bond1', address: '10.5.0.1/24', routes: [{ to: '10.9.0.0/16', via: '10.5.0.9' }] },
      ib0: { infiniband: 'ib0' },
    });
    expect(written().power).toEqual({ ipmi: { address: 'n1-bmc' } });
    expect(printed).toMatch(/miimon.*nicips\.ib0: its pattern.*the route lost.*attributes bmcpassword/s);
  });

  it("gives a node the values of its group's rows", async () => {
    const printed = await take(`#node,mac,groups,disable
n1,${one},rack,
#node,nicips,nicextraparams,disable
rack,"ib0!|10.8.0.($1+4)|,eno2!10.6.0.1",ib0!CONNECTED_MODE=yes,
#node,bmc,username,password,disable
rack,|10.7.0.($1)|,op,hunter2,
#netname,net,mask,mtu,disable
fabric,10.8.0.0,255.255.0.0,65520,
#key,username,password,disable
ipmi,op,hunter2,`);
    expect(written().interfaces).toEqual({
      ib0: { infiniband: 'ib0', connected: true, address: '10.8.0.5/16', mtu: 65_520 },
    });
    expect(written().power).toEqual({ ipmi: { address: '10.7.0.1', user: 'op' } });
    expect(printed).toMatch(/table that begins with #key.*eno2: it has no valid netmask/s);
  });
});
