// Upgrades the Debian package of the last release, built from git, under its running server on Debian 13. Needs root,
// and micromamba for that release's Node.js, but no QEMU.
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import manifest from '../../package.json' with { type: 'json' };
import { top } from '../support/farm-under-test.ts';
import { debianRoot, type FreshServer, startFreshServer } from '../support/fresh-debian.ts';
import { releasedSource } from '../support/released-package.ts';

const previous = '0.6.0';
let server: FreshServer;
const run = (script: string) => server.run(`export FARM_DIR=/srv/room; ${script}`);
const upgrade = `dpkg -i farm_${manifest.version}_amd64.deb 2>&1`;
const makeRoom = "farm init room --interface eth1; sed -i 's/^nodes:.*/nodes:/' room/farm.yaml";
const doctor = () => run('farm doctor || [ $? = 1 ]');
const stayOpen = "sed -i '1i sealed: false' room/farm.yaml";
const mainPid = '$(systemctl show farm -P MainPID)';
const servedVersion = `grep '"version"' /proc/${mainPid}/root/usr/share/farm/package.json`;

/** The server reads farm.yaml in a new process, which loads further code and the templates. */
async function expectReloadToWork(id: number): Promise<void> {
  await run(`echo '  n${id}: { id: ${id}, mac: "52:54:00:00:00:0${id}", ip: 10.11.0.2${id} }' >> room/farm.yaml`);
  await expect.poll(() => run('farm status --json'), { timeout: 60_000, interval: 1000 }).toContain(`"n${id}"`);
}

beforeAll(async () => {
  // It has only Debian's Node.js, so the server runs on that of its package.
  const root = debianRoot('upgraded-debian', [
    'nodejs',
    'iproute2',
    'systemd-sysv',
    'udev',
    'dbus',
    'procps',
    'openssh-client',
    'libatomic1',
    'nftables',
    'wireguard-tools',
    ...['mmdebstrap', 'squashfs-tools', 'xz-utils', 'zstd', 'kmod'],
  ]);
  server = await startFreshServer({ systemd: true, root });
  const build = (source: string, ...options: readonly string[]) =>
    execFileSync(process.execPath, [join(source, 'scripts/package-deb.mjs'), '--out', server.srv, ...options], {
      env: { ...process.env, SOURCE_DATE_EPOCH: '1763740800' },
    });
  build(releasedSource('306e3e85'), '--with-node');
  build(top);
  build(top, '--without-node');
  await run(`until [ -S /run/systemd/private ]; do sleep 0.1; done; systemctl is-system-running --wait || true
    dpkg -i farm_${previous}_amd64.deb
    ip link add eth1 up type veth peer name pc; ip link set pc up; ip address add 10.11.0.1/24 dev eth1
    ${makeRoom}`);
}, 1_800_000);
afterAll(() => server?.end());

test("the package without Node.js is refused, because Debian's is too old", async () => {
  const output = await run(`dpkg -i farm_${manifest.version}_all.deb 2>&1 || echo failed
    farm --version; dpkg -s farm | grep ^Status`);
  expect(output).toContain('this package needs Node.js 26 or newer');
  expect(output).toContain(`\nfailed\n${previous}\nStatus: install ok installed`);
});

test('the upgrade is refused while a server runs that is no service', { timeout: 300_000 }, async () => {
  const output = await run(`farm serve > serve.log & until grep -q serve.ready serve.log; do kill -0 $!; sleep 0.2; done
    ${upgrade} || echo failed; kill $!; wait $!; farm --version; dpkg -s farm | grep ^Status`);
  expect(output).toMatch(/which is not a service made by farm unit:\n {2}pid \d+: \S*node \/usr\/bin\/farm serve/);
  expect(output).toContain(`\nfailed\n${previous}\nStatus: install ok installed`);
});

test("so it is under a lab's supervisor, whose server may run in a virtual machine", async () => {
  const output = await run(`node -e 'setTimeout(() => {}, 300_000)' /usr/share/farm/dist/lab/supervisor.js &
    ${upgrade} || echo failed; kill $!; farm --version`);
  expect(output).toMatch(/pid \d+: node .*supervisor\.js/);
  expect(output).toContain(`\nfailed\n${previous}`);
});

test('so it is until a farm that has run open says whether it is sealed', async () => {
  await run('farm unit --install');
  const output = await run(`${upgrade} || echo failed; farm --version`);
  expect(output).toMatch(/\/srv\/room has run unsealed.*"adopt: users"/s);
  expect(output).toContain(`\nfailed\n${previous}`);
  await run(stayOpen);
});

test('a service goes on with its old files, and still follows farm.yaml', { timeout: 300_000 }, async () => {
  await run('mkdir -p room/overlays/root/etc; echo search lab > room/overlays/root/etc/resolv.conf');
  const before = await run(`echo ${mainPid}`);
  expect(await run(upgrade)).toMatch(/To finish the upgrade from [\d.]+:.*Run: systemctl restart farm\n/s);
  expect(await run('farm --version')).toBe(manifest.version);
  await expectReloadToWork(1);
  const findings = await doctor();
  expect(findings).toMatch(/programs +installed/);
  expect(findings).toMatch(/warn +upgrade +your overlay has its own versions of .* \/etc\/resolv\.conf$/m);
  expect(findings).toContain('upgrade: run systemctl restart farm,');
  await run(upgrade);
  await expectReloadToWork(2);
  expect(await run(`echo ${mainPid}; ${servedVersion}`)).toBe(`${before}\n  "version": "${previous}",`);
});

test("the old unit then starts the new version, on the package's Node.js", {
  timeout: 300_000,
}, async () => {
  expect(await run('systemctl cat farm')).toContain('\nExecStart=/usr/libexec/farm/node /usr/share/farm/bin/farm ');
  expect(await run(`systemctl restart farm; ${servedVersion}`)).toContain(`"${manifest.version}"`);
  expect(await run(`readlink /proc/${mainPid}/exe`)).toBe('/usr/libexec/farm/nodejs/bin/node');
  await expectReloadToWork(3);
  expect(await run('cat /proc/[0-9]*/mountinfo 2>/dev/null | grep -c farm-before-upgrade || true')).toBe('0');
  expect(await doctor()).not.toContain('upgrade');
});

test('removal names the unit, and doctor the stopped service once the package is back', {
  timeout: 300_000,
}, async () => {
  expect(await doctor()).not.toContain('farm.service is enabled');
  expect(await run('dpkg --purge farm 2>&1')).toContain('systemctl disable --now farm.service && rm farm.service');
  expect(await run(`${upgrade}; farm doctor || [ $? = 1 ]`)).toContain(
    'farm.service is enabled, but the server is not',
  );
});
