// Runs farm in a mount namespace with an fstab of its own, whose disks are not mounted. Needs root.
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { initFarm } from '../../../src/config/edit/init-farm.ts';
import { command } from '../../support/farm-under-test.ts';
import { makeImage } from '../../support/made-image.ts';
import { temporaryDirectory } from '../../vfs/fixtures.ts';
import { useQuickRestic } from '../support/quick-restic.ts';

let top = '';

useQuickRestic();

beforeEach(() => {
  top = temporaryDirectory();
  initFarm(join(top, 'lab'), { interface: 'eth1', address: '10.11.0.1/24', switches: { sealed: false } }, []);
});

/** `listed` are the mount points in fstab. */
function run(script: string, ...listed: readonly string[]): string {
  writeFileSync(join(top, 'fstab'), listed.map((point) => `LABEL=x ${top}/${point} ext4 nofail\n`).join(''));
  const setup = /* sh */ `mount --bind fstab /etc/fstab
    ip link add eth1 up type veth; ip address add 10.11.0.1/24 dev eth1; ip link set veth0 up; exec 2>&1`;
  const env = { ...process.env, PATH: `${join(command, '..')}:${process.env['PATH']}`, FARM_DIR: join(top, 'lab') };
  const args = [
    '--mount',
    '--net',
    '--pid',
    '--fork',
    '--mount-proc',
    '--kill-child',
    'sh',
    '-c',
    `${setup}\n${script}`,
  ];
  const { stdout, status } = spawnSync('unshare', args, { cwd: top, env, timeout: 120_000, killSignal: 'SIGKILL' });
  return `${stdout}status ${status}`;
}

it.each([
  ['lab/images/minimal', 'image build minimal'],
  ['lab/state/private', 'serve'],
  ['lab/images', 'serve'],
  ['lab/shared', 'user add ann --no-password'],
  ['lab/images', 'image gc'],
  ['lab/state', 'replace-keys --yes'],
  ['usb', 'backup --to usb/lab'],
  ['usb', 'init usb/lab'],
])('without the disk of %s, farm %s is refused', (point, line) => {
  expect(run(`farm ${line}`, point)).toMatch(new RegExp(`/${point} is not mounted.*status 2$`, 's'));
  expect(existsSync(join(top, 'usb'))).toBe(false);
});

it.each([
  [['lab/isos', 'lab/shared/home/films'], 'user add ann --no-password'],
  [['lab/shared/home'], 'user list'],
  [['lab/images/old'], 'image list'],
])('without the disks of %j, farm %s works', (points, line) => {
  expect(run(`farm ${line}`, ...points)).toMatch(/status 0$/);
});

/** Serves a farm whose node is this namespace. */
const serve = /* sh */ `ip link set lo up
  ip address add 10.11.0.10/24 dev eth1
  ip route replace local 10.11.0.1 dev eth1 table local src 10.11.0.10
  await() { for _ in $(seq 600); do "$@" && return; sleep 0.1; done; cat log; exit 1; }
  farm serve --log-format json >log 2>&1 &
  await grep -q serve.ready log
  await grep -q disk.withheld log`;

async function addSchool(): Promise<void> {
  await makeImage(join(top, 'lab/images'), { name: 'debian-13', files: { 'etc/issue': 'booted\n' } });
  writeFileSync(
    join(top, 'lab/farm.yaml'),
    `name: lab
sealed: false
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
profiles: { default: { image: debian-13, shared: [/home] } }
nodes: { n1: { id: 1, mac: "52:54:00:12:34:56", ip: 10.11.0.10 } }
upload: { limit: 1m }
groups: { class-7a: { gid: 70000, class: 7a } }
users: { ann: { uid: 1500, class: 7a }, bob: { uid: 1501, home: /home/staff/bob } }
`,
  );
}

it.each([
  ['shared/home', 'nfs-cp fstab nfs://10.11.0.1/home/new', 'classes/class-7a'],
  ['shared/home/staff', 'nfs-cp fstab nfs://10.11.0.1/home/staff/new', 'bob'],
  ['shared/home/classes', 'nfs-cp fstab nfs://10.11.0.1/home/classes/new', 'class-7a'],
  ['uploads', 'curl -s --noproxy "*" -T fstab tftp://10.11.0.1/new', '.'],
])('the server writes nothing into %s until its disk returns', async (part, write, made) => {
  await addSchool();
  const others = 'await test -d lab/shared/home/ann; nfs-ls nfs://10.11.0.1/home | grep -q ann || exit 1';
  const script = `mkdir -p disk lab/${part}; ${serve}
    ${part === 'shared/home' ? '' : others}
    chmod 777 lab/${part}
    ${write} && exit 1
    mount --bind disk lab/${part}
    await grep -q disk.returned log
    await test -d disk/${made}
    chmod 777 disk
    ${write}`;
  expect(run(script, `lab/${part}`)).toMatch(/status 0$/);
  expect(readdirSync(join(top, 'lab', part))).toEqual([]);
});

it('the server starts without disks that it can spare, and doctor names each', () => {
  const states = { 'lab/images/old': 'warn', 'lab/overlays/root/opt': 'warn', 'lab/state/swap-areas': 'BAD' };
  const output = run(`${serve}; farm doctor`, ...Object.keys(states));
  for (const [point, state] of Object.entries(states))
    expect(output).toMatch(new RegExp(`^${state} +disks .*${point} is not mounted`, 'm'));
});

it.each([
  ['lab/shared/home', 'explain n1 /home/ann', /home is not mounted.*status 2$/s],
  ['lab/shared/home', 'explain n1 /etc/issue', /status 0$/],
  ['lab/images/debian-13', 'explain n1 /etc/issue', /debian-13 is not mounted.*status 2$/s],
  ['lab/images/debian-13', 'doctor', /image debian-13: mount the disk/],
])('without the disk of %s, farm %s takes no file for absent', async (point, line, output) => {
  await addSchool();
  expect(run(`farm ${line}`, point)).toMatch(output);
});

it("the server drops the nodes' messages while their disk is missing, and asks for a restart if one is replaced", async () => {
  await addSchool();
  const script = `echo 'node_logs: true' >>lab/farm.yaml; mount --mkdir -t tmpfs sdb lab/shared/home; ${serve}
    curl -s --noproxy '*' --local-port 600-700 -d '{"__MONOTONIC_TIMESTAMP":"1","MESSAGE":"hello"}' http://10.11.0.1/journal
    await grep logs.failed log
    umount -l lab/shared/home; mount -t tmpfs sdc lab/shared/home
    await grep disk.lost log`;
  expect(run(script, 'lab/state/node-logs')).toMatch(
    /node-logs is not mounted.*\n.*shared.home.*restart the server.*\nstatus 0$/,
  );
  expect(readdirSync(join(top, 'lab/state/node-logs'))).toEqual([]);
});

it('a line of fstab above a farm that is there stops no edit', () => {
  expect(run('farm user add ann --no-password', 'lab')).toMatch(/status 0$/);
});

it('a farm without state, as git clones it, is told that it needs its key', () => {
  expect(run('rm -r lab/state; farm serve')).toMatch(/the farm's key .*status 2$/s);
});

it('a restore has a huge sparse file, and names a disk that would hide it', { timeout: 240_000 }, () => {
  const backUp = /* sh */ `install -d -m 750 lab/shared/home/ann; cd lab/shared/home/ann || exit; echo data >giant; truncate -s 1T giant
    chown 1500 . giant; cd "$OLDPWD" || exit; echo secret >password; farm backup --to usb --password-file password`;
  expect(run(backUp)).toMatch(/status 0$/);
  const whole = run('farm restore --from usb --password-file password --to new', 'new/shared');
  expect(whole).toMatch(/new.shared, which would hide.*status 0$/s);
  expect(run('rm -r lab/shared/home/ann; farm restore /home/ann/giant --from usb')).toMatch(/status 0$/);
  for (const farm of ['new', 'lab'])
    expect(run(`cd ${farm}/shared/home/ann; stat -c '%u %a' .; stat -c '%u %s' giant; head -c 4 giant`)).toBe(
      `1500 750\n1500 ${2 ** 40}\ndatastatus 0`,
    );
});

it("a standby's refusal ends with its own advice", () => {
  writeFileSync(join(top, 'ssh'), '#!/bin/sh\nexec farm -C two standby receive\n', { mode: 0o755 });
  expect(run('PATH=$PWD:$PATH farm standby init two', 'two')).toMatch(/two says: mount .*\nstatus 2$/);
});

it('a symlink to a missing disk is named', () => {
  expect(run('ln -s /absent lab/shared; farm user usage')).toMatch(/shared is a symlink to \/absent.*status 2$/s);
});

const serveOnce = /* sh */ `mount --mkdir -t tmpfs disk lab/shared/home
  farm serve --only ntp &
  until [ -e lab/state/backup/disks ]; do sleep 0.1; done`;

it('the files that a disk used to hide are not taken for its own', () => {
  expect(run(`mkdir -p lab/shared/home/ann; ${serveOnce}`)).toMatch(/status 0$/);
  expect(run('farm user usage')).toMatch(/home has older files, but a disk was mounted there.*status 2$/s);
  expect(run('mv lab old; cp -a old lab; farm user usage')).toMatch(/status 0$/);
});

it('a disk that fstab lacks is expected once the server has seen it, until its files are copied back', () => {
  expect(run(serveOnce)).toMatch(/status 0$/);
  expect(run('farm user usage')).toMatch(/home is empty, but a disk was mounted there.*status 2$/s);
  expect(run('farm doctor')).toMatch(/^BAD +disks .*home is empty/m);
  expect(run('mkdir lab/shared/home/ann; farm user usage')).toMatch(/status 0$/);
});

it.each([
  ['two', 'two is not mounted'],
  ['two/shared/home', 'two/shared/home is a mount point'],
])('a machine with %s in its fstab does not become a standby', (point, message) => {
  const request = JSON.stringify({ step: 'prepare', password: 'x', term: 1, syncs: 0, addresses: [], ageMs: 0 });
  const hideSystemd = 'mount -t tmpfs none /run; mount -t tmpfs none /etc/systemd';
  expect(run(`${hideSystemd}; echo '${request}' | farm -C two standby receive`, point)).toContain(message);
});
