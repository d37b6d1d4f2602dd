// Tests that no node gets another machine's address, shares a BMC or mounts from an unknown name in silence.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { builtinOverlays } from '../../src/cli/package.ts';
import { mountServers } from '../../src/config/addresses/mount-servers.ts';
import { loadFarm } from '../../src/config/config.ts';
import { configWarnings } from '../../src/config/warnings.ts';
import { deviceFindings } from '../../src/doctor/hardware/devices.ts';
import { trialOverlay } from '../../src/overlays/farm-overlay.ts';
import { printedBy } from '../cli/nodes/printed.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'addresses-'));
});
afterEach(() => rmSync(directory, { recursive: true }));

function write(path: string, text: string): void {
  mkdirSync(dirname(join(directory, path)), { recursive: true });
  writeFileSync(join(directory, path), text);
}

interface Keys {
  readonly top?: string;
  readonly network?: string;
  readonly profile?: string;
  readonly n1?: string;
}

function makeFarm({ top = '', network = '', profile = '', n1 = '' }: Keys = {}): void {
  write(
    'farm.yaml',
    `name: lab
${top}
networks:
  main: { interface: eth1, address: 10.11.0.1/24, range: 10.11.0.11-10.11.0.99, ${network} }
profiles:
  default: { ${profile} }
nodes:
  n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.11, ${n1} }
`,
  );
}

const farm = (...words: string[]): Promise<string> => printedBy(directory, words);
const add = (...words: string[]): Promise<string> => farm('add-node', '52:54:00:00:00:02', ...words);
const warnings = (): readonly string[] => configWarnings(loadFarm(directory)).map(({ message }) => message);
const store = 'interfaces: { store: { nic: eno2, range: 10.20.0.1-10.20.0.240/24 } }';

describe.each<[string, Keys]>([
  ['the file server of /data', { profile: 'mounts: { /data: "10.11.0.12:/data" }' }],
  ['a DNS server in `name_servers`', { network: 'name_servers: [10.11.0.12]' }],
  ['a server in the option ntp-servers', { top: 'options: { ntp-servers: [10.9.0.1, 10.11.0.12] }' }],
  ['the BMC of n1', { n1: 'power: { ipmi: { address: "10.11.0.12:6230" } }' }],
  ['the printer', { top: 'printer: ipp://10.11.0.12:631/ipp/print' }],
  [
    'a router of the interface boot',
    { n1: 'interfaces: { boot: { routes: [{ to: 10.30.0.0/16, via: 10.11.0.12 }] } }' },
  ],
])('the address of %s', (role, keys) => {
  it('is given to no new node', async () => {
    makeFarm(keys);
    expect(await add()).toBe(
      `n2  id 2  10.11.0.13  52:54:00:00:00:02\nnote: an address is skipped, because 10.11.0.12 belongs to ${role}\n`,
    );
    expect(await farm('add-node', '52:54:00:00:00:03')).not.toContain('note');
    expect(warnings()).toEqual([]);
  });

  it('causes a warning if it is chosen, but not at a later edit', async () => {
    makeFarm(keys);
    const message = `n2 gets 10.11.0.12, which is also the address of ${role}`;
    expect(await add('--ip', '10.11.0.12', '--dry-run')).toContain(message);
    expect(await add('--ip', '10.11.0.12')).toContain(message);
    expect(warnings()).toEqual([message]);
    expect(await farm('node', 'set', 'n2', '--tag', 'new')).toBe('');
  });
});

it("gives no new node the standby's address", async () => {
  makeFarm();
  write('state/standby/host', JSON.stringify({ directory: '/srv/lab', addresses: ['10.11.0.12'] }));
  expect(await add()).toContain('10.11.0.13');
});

it("skips an id whose place in a range is the file server's address, and warns if it is chosen", async () => {
  makeFarm({ profile: `${store}, mounts: { /data: "10.20.0.2:/data" }` });
  expect(await add()).toMatch(/^n3 {2}id 3 .*\nnote: id 2 is skipped, because 10.20.0.2 belongs to the file server/);
  expect(await farm('node', 'set', 'n3', 'id=2')).toContain('n3 gets 10.20.0.2 on its interface store');
});

it("warns of a pool that contains a server's address, but not its router's", () => {
  makeFarm({
    network: 'dynamic: 10.11.0.100-10.11.0.254, router: 10.11.0.254, name_servers: [10.11.0.254, 10.11.0.200]',
  });
  expect(warnings()).toEqual([expect.stringMatching(/^`dynamic` of network main may lease 10.11.0.200,/)]);
});

it('lets a node mount from another, but warns when a node moves onto a file server', async () => {
  makeFarm();
  await add();
  expect(await farm('node', 'set', 'n1', 'mounts={/data: "10.11.0.12:/data", /b: "10.11.0.5:/b"}')).toBe('');
  expect(warnings()).toEqual([]);
  expect(await farm('node', 'set', 'n2', 'ip=10.11.0.5')).toContain('the file server of /b');
});

it.each([
  ['ipmi: {address: 10.9.0.1}', 'ipmi: {address: "10.9.0.1:623"}', true],
  ['ipmi: {address: BMC}', 'redfish: {address: bmc}', true],
  ['redfish: {address: 10.9.0.1, system: a}', 'redfish: {address: 10.9.0.1, system: a}', true],
  ['ipmi: {address: "10.9.0.1:6230"}', 'ipmi: {address: "10.9.0.1:6231"}', false],
  ['redfish: {address: 10.9.0.1, system: a}', 'redfish: {address: 10.9.0.1, system: b}', false],
  ['ipmi: {user: admin}', 'ipmi: {user: admin}', false],
])('takes %s and %s for one BMC: %s', async (first, second, isSame) => {
  makeFarm({ n1: `power: {${first}}` });
  await add();
  const printed = await farm('node', 'set', 'n2', `power={${second}}`);
  expect([printed.includes('n[1-2] have the same BMC'), warnings().length > 0]).toEqual([isSame, isSame]);
});

it.each([
  ['nas:/tank', 'nfs', [], ['nas']],
  ['[fd00::1]:/tank', 'nfs', [], []],
  ['//nas/share', 'cifs', [], ['nas']],
  ['//nas/share', 'cifs', ['ip=10.0.0.5'], ['10.0.0.5']],
  ['10.0.0.5@o2ib,10.1.0.5@tcp:mgs2@o2ib:/work', 'lustre', [], ['10.0.0.5', '10.1.0.5', 'mgs2']],
  ['10.0.0.5:6789,mon2:/', 'ceph', [], ['10.0.0.5', 'mon2']],
  ['admin@.fs=/', 'ceph', ['mon_addr=10.0.0.5:6789/10.0.0.6'], ['10.0.0.5', '10.0.0.6']],
  ['gluster:volume', 'glusterfs', [], ['gluster']],
  ['ann@host:/home', 'fuse.sshfs', [], ['host']],
  ['tmpfs', 'tmpfs', [], []],
  ['/dev/disk/by-path/pci-0000:00:17.0-ata-1', 'ext4', [], []],
])('finds the servers of %s', (from, type, options, servers) => {
  expect(mountServers({ name: '/data', from, type, options })).toEqual(servers);
});

describe("a file server's name", () => {
  const mount = (server: string): Promise<string> => farm('node', 'set', 'n1', `mounts={/data: "${server}:/data"}`);

  it('is reported by the command and by doctor if nodes cannot resolve it', async () => {
    makeFarm();
    expect(await mount('filer')).toContain('n1 cannot resolve filer');
    const loaded = loadFarm(directory);
    expect(deviceFindings(loaded, trialOverlay(loaded, directory, builtinOverlays))).toContainEqual(
      expect.objectContaining({ message: expect.stringContaining('n1 cannot resolve filer') }),
    );
  });

  it.each(['n1', 'N1-store', 'lab-server.example.org'])('may be %s', async (name) => {
    makeFarm({ top: 'domain: example.org', profile: store });
    expect(await mount(name)).toBe('');
  });

  it("may come from DNS or from the overlay's hosts", async () => {
    makeFarm({ network: 'name_servers: [10.9.0.1]' });
    expect(await mount('filer')).toBe('');
    makeFarm();
    write('overlays/root/etc/hosts', '10.11.0.1 lab-server\n10.11.0.5 filer # nas\n');
    expect(await mount('filer')).toBe('');
    expect(await mount('nas')).toContain('cannot resolve nas');
  });
});
