// The table with which an import ends.
import { expect, it } from 'vitest';
import { type ReportedImage, reportOn } from '../../../src/image/distros/report.ts';
import type { Answer, Trial } from '../../../src/image/distros/trials/trial.ts';
import { debian, type Files, rocky8, rocky9, runtime, slurmIn, suse, viewOf } from '../../support/viewed-root.ts';

const config = new Map([
  ['CHECKPOINT_RESTORE', 'y'],
  ['WIREGUARD', 'm'],
]);

/** test/interop/doctor/import-table.test.ts has real trials. */
function trialWith(answer: Answer): Trial {
  const user = { name: 'ann', uid: 2001, password: 'word' };
  const setup = { host: 'n1', user, ssh: { key: '/key', knownHosts: '/hosts' }, timeServers: ['10.11.0.1'] };
  return { setup, ask: async () => answer };
}

async function rowsOf(files: Files, trial: Trial | string, more: Partial<ReportedImage> = {}) {
  const root = await viewOf(files);
  const image = {
    name: 'own',
    release: '6.12.1',
    config,
    secureBoot: 'copied',
    revoked: [],
    shimAuthorities: ['2011', '2023'],
    ...more,
  } as const;
  return reportOn({ ...image, root, onNodes: root }, trial);
}

/** Returns the rows of what does not fully work, if all trials succeed. */
async function obstacles(files: Files, more: Partial<ReportedImage> = {}): Promise<readonly string[]> {
  const rows = await rowsOf(files, trialWith({ works: 'yes', reason: '' }), more);
  expect(rows.filter(({ works, hint }) => (works === 'yes') !== (hint === undefined))).toEqual([]);
  return rows.flatMap(({ subject, works, detail, hint }) =>
    works === 'yes' ? [] : `${subject}, ${works}: ${detail}; ${hint}`,
  );
}

const complete = { ...rocky9, ...runtime, ...slurmIn('usr/lib64/slurm', '25.05.3') };

it('a complete root has no obstacle', async () => {
  expect(await obstacles(complete)).toEqual([]);
  expect(await obstacles(debian)).toEqual([expect.stringMatching(/^Slurm, no: /)]);
});

it.each<[Files, RegExp]>([
  [{ 'usr/sbin/mount.nfs': undefined }, /^shared paths, no: .*; farm image exec own -- dnf install -y nfs-utils$/],
  [{ 'usr/sbin/sshd': undefined }, /^farm ssh, no: .* dnf install -y openssh-server$/],
  [{ 'etc/systemd/system/multi-user.target.wants/sshd.service': undefined }, /^farm ssh, no: nothing starts sshd/],
  [{ 'usr/libexec/openssh/ssh-keysign': undefined }, /^ssh between nodes, no: .* dnf install -y openssh-keysign$/],
  [{ 'usr/bin/ssh': undefined }, /^ssh between nodes, no: the root has no ssh; .* openssh-clients$/],
  [{ 'usr/bin/udevadm': undefined, 'usr/sbin/modprobe': undefined }, /^boot, partly: .* systemd-udev kmod$/],
  [{ 'usr/bin/nmcli': undefined }, /^interfaces, no: .* NetworkManager iproute$/],
  [{ 'usr/lib64/libnss_systemd.so.2': undefined }, /^users, no: .* systemd-libs$/],
  [{ 'etc/pam.d/system-auth': undefined, 'etc/pam.d/password-auth': undefined }, /^users, partly: /],
  [{ 'etc/systemd/system/getty.target': { link: '/dev/null' } }, /^boot, partly: .* systemctl unmask getty.target$/],
  [{ 'usr/lib/farm/runtime/bin/criu': undefined }, /^migration, partly: .*CRIU/],
  [{ 'etc/systemd/system/multi-user.target.wants/firewalld.service': '' }, /^cluster, partly: .* disable firewalld$/],
  [{ 'etc/systemd/system/multi-user.target.wants/ntpd.service': '' }, /^time, partly: ntpd /],
  [slurmIn('usr/lib64/slurm', '22.05.9'), /^Slurm, no: 22.05 is too old/],
  [{ 'usr/sbin/slurmctld': undefined }, /^Slurm, partly: .* slurm-slurmctld$/],
])('%j is the only obstacle', async (change, row) => {
  expect(await obstacles({ ...complete, ...change })).toEqual([expect.stringMatching(row)]);
});

it('EL8 gets the cause of all that it lacks', async () => {
  const kernel = { release: '4.18.0', config: new Map(), secureBoot: undefined };
  expect((await obstacles({ ...rocky8, ...runtime }, kernel)).map((row) => row.replace(/;.*/, ''))).toEqual([
    'boot, partly: SELinux is switched off, since NFS has no file labels',
    'migration, no: jobs need Linux 5.14, and other processes 6.7',
    'users, no: those of farm.yaml need systemd 249, and this is 239',
    'disks, no: systemd-repart needs systemd 245',
    'Slurm, no: `batch` needs munge and Slurm 23.11 or newer in /usr',
    "Secure Boot, no: no shim trusts the kernel's signature",
    'sealed, no: the kernel has no WireGuard',
  ]);
});

it("hints name the root's own package manager", async () => {
  const hintIn = async (files: Files) =>
    (await obstacles({ ...files, 'usr/sbin/mount.nfs': undefined })).find((row) => row.startsWith('shared'));
  expect(await hintIn(debian)).toMatch(/-- sh -c 'apt-get update && apt-get install -y nfs-common'$/);
  expect(await hintIn(suse)).toMatch(/-- zypper install -y nfs-client$/);
  expect(await hintIn({})).toMatch(/install the equivalent of these Debian packages: nfs-common$/);
});

it.each([
  ['2011', '2023'],
  ['2023', '2011'],
])("a shim that only Microsoft's CA of %s has signed is an obstacle", async (year, other) => {
  expect(await obstacles(complete, { shimAuthorities: [year] })).toEqual([
    expect.stringMatching(
      `^Secure Boot, partly: its shim is signed only by .* CA ${year}, .* only the CA of ${other} `,
    ),
  ]);
});

it('a revoked GRUB and a kernel without checkpoints are obstacles', async () => {
  const revoked = [{ loader: 'GRUB', generation: 3, needed: 5 }] as const;
  expect(await obstacles(complete, { revoked, config: new Map([['WIREGUARD', 'm']]) })).toEqual([
    expect.stringMatching(/^migration, no: .*CONFIG_CHECKPOINT_RESTORE/),
    expect.stringMatching(/^Secure Boot, partly: its GRUB has SBAT generation 3; .* needs 5; /),
  ]);
});

it.each<[Trial | string, string]>([
  ['why', 'untested'],
  [trialWith({ works: 'untested', reason: 'why' }), 'untested'],
  [trialWith({ works: 'no', reason: 'why' }), 'no'],
])("no program's row says yes unless a trial does: %#", async (trial, works) => {
  const rows = (await rowsOf(complete, trial)).filter(({ subject }) => subject !== 'Secure Boot');
  expect(new Set(rows.map((row) => `${row.works}: ${row.detail}`))).toEqual(new Set([`${works}: why`]));
});
