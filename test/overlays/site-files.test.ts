// Checks that what an administrator writes into farm.yaml or the overlay reaches the nodes, or that farm says why not.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { builtinOverlays } from '../../src/cli/package.ts';
import { parseFarm } from '../../src/config/config.ts';
import { tagClient } from '../../src/config/farm.ts';
import { deviceFindings } from '../../src/doctor/hardware/devices.ts';
import { ineffectiveImageFindings, ineffectiveOverlayFindings } from '../../src/doctor/nodes/overlays.ts';
import { trialOverlay } from '../../src/overlays/farm-overlay.ts';
import { filesOfClient } from '../../src/templating/for-unfs3.ts';
import { makeImage } from '../support/made-image.ts';
import { rackYaml } from '../support/rack-yaml.ts';

const image = '../../../images/debian-13/current/root';

/** The paths of `files` are relative to the overlay's /etc. */
function site(files: Readonly<Record<string, string>>, ...keys: Parameters<typeof rackYaml>) {
  const directory = mkdtempSync(join(tmpdir(), 'farm-site-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const [name, text] of Object.entries(files)) {
    const path = join(directory, 'overlays/root/etc', name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  }
  const farm = parseFarm(rackYaml(...keys), directory);
  const overlay = trialOverlay(farm, directory, builtinOverlays);
  expect(overlay.faults).toEqual([]);
  const reader = (index: number) => (name: string) => {
    const client = tagClient(farm, farm.nodes[index] ?? expect.unreachable());
    const body = filesOfClient(overlay.files, client).get(`etc/${name}`)?.body;
    if (body?.kind === 'symlink') return body.target;
    return body?.kind === 'bytes' ? body.bytes.toString().replace(/^(#.*)?\n/gm, '') : undefined;
  };
  const checks = [ineffectiveOverlayFindings, ineffectiveImageFindings, deviceFindings];
  return {
    n1: reader(0),
    n9: reader(1),
    warnings: checks.flatMap((check) => check(farm, overlay)).map(({ message }) => message),
  };
}

it.each(['fstab', 'fstab.hbs', 'fstab$$GROUP=gpu$$', 'fstab$$HOST=n1$$'])(
  'adds the lines of %s to the generated ones',
  (name) => {
    const { n1, n9, warnings } = site({ [name]: 'nas:/a /a nfs ro 0 0\r\n' }, 'mounts: { /b: "10.20.0.250:/b" }');
    expect(n1('fstab')).toMatch(/^10.11.0.1:\/home .*\n10.20.0.250:\/b \/b nfs _netdev.*\nnas:\/a \/a nfs ro 0 0\n$/);
    expect(n9('fstab')?.includes('nas:/a')).toBe(!name.includes('$$'));
    expect(warnings).toEqual([]);
  },
);

it('lets farm.yaml win where both set the same, and says so', () => {
  const { n1, warnings } = site({
    fstab: 'nas:/h /home/ nfs ro 0 0\n',
    'openmosix/openmosix.config': 'ADOPT=off\nMFS=no\n',
  });
  expect(n1('fstab')).not.toContain('nas');
  expect(n1('openmosix/openmosix.config')).toBe('ADOPT=users\nMFS=no\n');
  expect(warnings.join()).toMatch(/n1 gets \/home from farm.yaml.*n1 gets ADOPT from farm.yaml/);
});

it("keeps each node's own host name, except against a file for that node", () => {
  const { n1, n9, warnings } = site({ hostname: 'all\n', 'hostname$$HOST=n1$$': 'one\n' });
  expect([n1('hostname'), n9('hostname')]).toEqual(['one\n', 'n9\n']);
  expect(warnings).toEqual([expect.stringContaining('etc/hostname: n9 gets its own /etc/hostname instead')]);
});

it("names the server by its address in the node's network, unless the farm has its own hosts", () => {
  const { n1, n9 } = site({});
  expect([n1, n9].map((node) => node('hosts')?.match(/\S+(?=\track-server)/g))).toEqual([['10.11.0.1'], ['10.12.0.1']]);
  expect(site({ hosts: 'own\n' }).n9('hosts')).toBe('own\n');
});

it.each(['$$HOST=n9$$', '$$HOST=n9*$$', '$$IP=10.12.0.0_16$$'])("lets hosts%s win over its network's", (tag) => {
  expect(site({ [`hosts${tag}`]: 'own\n' }).n9('hosts')).toBe('own\n');
});

it("leaves a network's hosts to its nodes if the farm's own is for others", () => {
  expect(site({ 'hosts$$GROUP=gpu$$': 'own\n' }).n9('hosts')).toMatch(/^10.12.0.1\track-server/m);
});

it('starts systemd-networkd only on the nodes that need it', () => {
  const mask = 'systemd/system/systemd-networkd.service';
  const wanted = 'systemd/system/multi-user.target.wants/farm-network.service';
  const state = ({ n1, n9 }: ReturnType<typeof site>) => [n1(mask), n1(wanted) !== undefined, n9(wanted) !== undefined];
  expect(state(site({}))).toEqual(['/dev/null', false, false]);
  expect(state(site({}, '', 'interfaces: { a: { nic: eno2 } }'))).toEqual([undefined, true, false]);
  expect(state(site({ 'systemd/network/a.network': '' }))).toEqual([undefined, true, true]);
});

it('renders IPoIB and LACP, and templates of its own for each interface', () => {
  const { n9 } = site(
    { '{{interface.name}}.cfg$$HOST={{node.name}}$$.hbs': '{{node.name}} {{interface.kind}}' },
    'interfaces: { ib: { infiniband: ib0, connected: true, range: 10.21.0.1-10.21.0.99/24 }, b: { bond: lacp, ports: [ens1, ens2] } }',
  );
  expect(n9('systemd/network/20-farm-ib.network')).toBe(
    '[Match]\nName=ib0\n[IPoIB]\nMode=connected\n[Network]\nIPv6AcceptRA=no\nAddress=10.21.0.9/24\n',
  );
  expect(n9('modules-load.d/farm-ib.conf')).toBe('ib_ipoib\n');
  expect(n9('hosts')).toMatch(/^10.21.0.1\tn1-ib/m);
  expect(n9('systemd/network/20-farm-b.netdev')).toContain('Kind=bond\n[Bond]\nMode=802.3ad\n');
  // A file with an empty [Match] would apply to every NIC.
  expect(n9('systemd/network/20-farm-b.macs.network')).toBeUndefined();
  expect(['boot.cfg', 'ib.cfg'].map(n9)).toEqual(['n9 nic', 'n9 infiniband']);
});

it.each([
  ['network/interfaces', '', '', 'no image has ifupdown'],
  ['hosts', '10.11.0.5 nas', '', "replaces farm's list"],
  ['fstab', 'UUID=1 /a ext4 defaults 0 2', '', 'would not finish its boot'],
  ['ld.so.conf.d/cuda.conf', '', '', 'do not run ldconfig'],
  ['systemd/journald.conf', 'Storage=persistent', '', 'a built-in file is read later'],
  ['systemd/sleep.conf', 'AllowSuspend=yes', '', 'a built-in file is read later'],
  ['systemd/network/a.network', '[Match]\nName=eth0\n', '', 'match the boot NIC'],
  ['hosts', '', 'interfaces: { a: { nic: eno2 } }', 'lacks its lines for `interfaces`'],
  ['fstab$$HOST={{node.name}}$$.hbs', '', 'mounts: { /a: "nas:/a" }', 'lacks its lines for `mounts`'],
  [`${image}/etc/fstab`, 'nas:/a /a nfs ro 0 0\n', '', "the image's /etc/fstab"],
])('explains why %s with %j %s is not enough', (name, text, profile, reason) => {
  expect(site({ [`${image}/etc/.updated`]: '', [name]: text }, profile).warnings).toContainEqual(
    expect.stringContaining(reason),
  );
});

it.each([
  [
    'disks: { a: { device: /dev/sda, scratch: /tmp, format: xfs } }',
    'usr/bin/systemd-repart',
    'has no /usr/sbin/mkfs.xfs',
  ],
  ['interfaces: { a: { nic: eno2 } }', 'usr/sbin/ip', 'neither systemd-networkd nor NetworkManager'],
  ['interfaces: { a: { nic: eno2 } }', 'usr/sbin/ip usr/sbin/NetworkManager usr/bin/nmcli', undefined],
])('checks %s against an image with %s', async (profile, programs, reason) => {
  const directory = mkdtempSync(join(tmpdir(), 'farm-site-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const files = Object.fromEntries(programs.split(' ').map((path) => [path, '']));
  await makeImage(join(directory, 'images'), { name: 'debian-13', files });
  const farm = parseFarm(rackYaml(profile), directory);
  const found = deviceFindings(farm, trialOverlay(farm, directory, builtinOverlays)).map(({ message }) => message);
  const ofPrograms = found.filter((message) => !message.includes('mount.nfs'));
  expect(ofPrograms).toEqual(reason === undefined ? [] : [expect.stringContaining(reason)]);
});
