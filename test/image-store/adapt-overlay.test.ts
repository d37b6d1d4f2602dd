// What the built-in overlay becomes in the roots of other distributions.

import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { builtinOverlays } from '../../src/cli/package.ts';
import { parseFarm } from '../../src/config/config.ts';
import { adaptOverlay } from '../../src/image-store/adapt-overlay.ts';
import { trialOverlay } from '../../src/overlays/farm-overlay.ts';
import type { OverlayFile } from '../../src/vfs/graft.ts';
import { publicKey } from '../overlays/managed/served-node.ts';
import { openUnlessStated } from '../support/open-farm.ts';
import { debian, type Files, rocky8, rocky9, runtime, slurmIn, suse, viewOf } from '../support/viewed-root.ts';

const directory = mkdtempSync(join(tmpdir(), 'farm-adapt-'));

function overlayOf(settings: string): readonly OverlayFile[] {
  const text = `name: lab
networks: { lab: { interface: eth1, address: 10.11.0.1/24, range: 10.11.0.10-10.11.0.99 } }
profiles: { default: { image: own } }
nodes: { n1: { id: 1, ip: 10.11.0.10, mac: '52:54:00:00:00:01' } }
${settings}`;
  return trialOverlay(parseFarm(openUnlessStated(text), directory), directory, builtinOverlays).files;
}

const withUsers = overlayOf('users: { ann: { uid: 2001 } }\nbatch: slurm');

/** Returns the files that are new or have changed, by their paths. */
async function changes(files: Files, overlay = withUsers): Promise<Record<string, OverlayFile & { text: string }>> {
  const adapted = adaptOverlay(overlay, await viewOf(files), ({ origin }) => origin === 'own');
  return Object.fromEntries(
    adapted
      .filter((file) => !overlay.includes(file))
      .map((file) => [file.path, { ...file, text: file.body.kind === 'bytes' ? String(file.body.bytes) : '' }]),
  );
}

it("a Debian root gets nothing else, also with Debian's Slurm and chrony", async () => {
  const files = {
    ...debian,
    ...slurmIn('usr/lib/x86_64-linux-gnu/slurm-wlm', '24.11.5'),
    'etc/passwd': 'root:x:0:0::/root:/bin/bash\nslurm:x:64030:64030::/nonexistent:/bin/false\n',
    'etc/chrony/chrony.conf': 'sourcedir /etc/chrony/sources.d\n',
  };
  expect(await changes(files)).toEqual({});
});

it("EL9 gets farm's users in NSS and PAM", async () => {
  const found = await changes(rocky9);
  const hooks = 'auth include farm-auth\npassword include farm-password\n';
  expect(found['etc/pam.d/system-auth']?.text).toBe(`${hooks}auth required pam_env.so\n`);
  expect(found['etc/pam.d/password-auth']?.text).toBe(`${hooks}auth required pam_faildelay.so\n`);
  expect(found['etc/nsswitch.conf']?.text).toBe(
    'passwd:     files sss systemd\ngroup: files sss systemd\nshadow:     files systemd  # local\n',
  );
  expect(Object.keys(await changes(rocky9, overlayOf(''))).filter((path) => /pam|nss|passwd/.test(path))).toEqual([]);
});

it.each(['system-auth', 'common-auth'])(
  "farm's users pass the pam_localuser of %s, and jumps keep their ends",
  async (name) => {
    const before = [
      'auth [success=4 default=ignore] pam_far.so',
      'auth [success=1 default=ignore] pam_near.so',
      'account [default=5] pam_other_type.so',
      'auth [default=1 ignore=ignore success=ok] pam_usertype.so isregular',
    ];
    const guarded = ['auth  [default=2 ignore=ignore success=ok]  pam_localuser.so', 'auth sufficient pam_unix.so'];
    const found = await changes({ ...rocky9, [`etc/pam.d/${name}`]: [...before, ...guarded].join('\n') });
    const lines = found[`etc/pam.d/${name}`]?.text.split('\n');
    expect(lines?.[0]).toBe('auth include farm-auth');
    expect(lines?.slice(-7)).toEqual([
      'auth [success=5 default=ignore] pam_far.so',
      ...before.slice(1, 3),
      'auth [default=2 ignore=ignore success=ok] pam_usertype.so isregular',
      expect.stringMatching(/^auth \[success=1 default=ignore\] pam_listfile.so .* file=\/etc\/farm\/users$/),
      ...guarded,
    ]);
  },
);

it.each(['auth include site', '@include site'])('a jump into `%s` cannot be recounted, so it stays', async (line) => {
  const lines = ['auth [success=2 default=ignore] pam_site.so', line, 'auth [default=1 success=ok] pam_localuser.so'];
  expect(await changes({ ...debian, 'etc/pam.d/common-auth': lines.join('\n') })).toEqual({});
});

it('a site that requires local users keeps that rule', async () => {
  expect(await changes({ ...debian, 'etc/pam.d/common-auth': 'auth required pam_localuser.so\n' })).toEqual({});
});

it("SUSE's defaults in /usr get a copy in /etc", async () => {
  const found = await changes(suse);
  expect(found['etc/nsswitch.conf']?.text).toBe(
    'shadow: files systemd\npasswd: compat systemd\ngroup: compat systemd\n',
  );
  expect(found['etc/pam.d/common-password']?.text).toBe(
    'password include farm-password\npassword required pam_unix.so\n',
  );
});

it("the farm's own files stay as they are", async () => {
  const bytes = Buffer.from('#!/usr/bin/perl\n');
  const own = {
    mode: 0o644,
    uid: 0,
    gid: 0,
    size: bytes.length,
    body: { kind: 'bytes', bytes },
    origin: 'own',
  } as const;
  const paths = ['etc/nsswitch.conf', 'etc/pam.d/system-auth'];
  const found = await changes({ ...rocky9, ...runtime }, [...withUsers, ...paths.map((path) => ({ ...own, path }))]);
  expect(paths.filter((path) => path in found)).toEqual([]);
  expect(found['usr/lib/farm/pam-auth']?.text).toMatch(/^#!\/usr\/lib\/farm\/runtime\/bin\/perl\n# Run by pam_exec/);
});

it('an sshd without drop-ins gets their settings first, and their Match blocks last', async () => {
  const found = await changes(rocky8, overlayOf('users: { ann: { uid: 2001 } }\nsealed: true'));
  expect(found['etc/ssh/sshd_config']?.text).toMatch(
    /authorized_keys\.d\/%u\n.*\nAuthorizedKeysFile \.ssh\/authorized_keys\n\nMatch User root\n.*\nMatch User ann\n/s,
  );
  expect(found).not.toHaveProperty(['etc/nsswitch.conf']);
});

it("a site's own sshd settings stay in force", async () => {
  const own = 'AuthorizedKeysFile /etc/ssh/keys/%u\nHostbasedAuthentication no\n';
  const found = await changes({ ...rocky8, 'etc/ssh/sshd_config': own }, overlayOf('users: { ann: { uid: 2001 } }'));
  expect(found['etc/ssh/sshd_config']?.text?.match(/^(AuthorizedKeysFile|HostbasedAuthentication) .*/gm)).toEqual([
    'AuthorizedKeysFile /etc/ssh/keys/%u /etc/ssh/authorized_keys.d/%u',
    ...own.trim().split('\n'),
  ]);
});

it.each([
  [0o2555, { gid: 999, mode: 0o640 }],
  [0o4755, undefined],
])('ssh-keysign with mode %i can read the host key', async (mode, expected) => {
  const key = (await changes({ ...rocky9, 'usr/libexec/openssh/ssh-keysign': { mode, gid: 999 } }))[
    'etc/ssh/ssh_host_ed25519_key$$HOST=n1$$'
  ];
  expect(key && { gid: key.gid, mode: key.mode }).toEqual(expected);
});

it("Slurm's user gets the id that the controller has", async () => {
  const files = {
    ...rocky9,
    ...slurmIn('usr/lib64/slurm', '24.11.5'),
    'etc/passwd': 'slurm:x:202:202::/:/bin/false\n',
  };
  expect((await changes(files))['etc/passwd']?.text).toMatch(/^slurm:x:64030:64030:.*\nslurm:x:202:/);
  expect(await changes(files, overlayOf(''))).not.toHaveProperty(['etc/passwd']);
});

it("the time comes from the server, by chrony or else by farm's own client", async () => {
  const link = 'etc/systemd/system/multi-user.target.wants/farm-time.service';
  expect(await changes({ ...rocky9, ...runtime })).toHaveProperty([link]);
  const chrony = {
    'etc/chrony.conf': 'makestep 1.0 3\n',
    'etc/systemd/system/multi-user.target.wants/chronyd.service': '',
  };
  const found = await changes({ ...rocky9, ...runtime, ...chrony });
  expect(found['etc/chrony.conf']?.text).toBe('include /etc/chrony/sources.d/farm.sources\nmakestep 1.0 3\n');
  expect(found).not.toHaveProperty([link]);
});

it.each<[string, Files, boolean]>([
  [
    'NTS pools in a directory',
    { 'etc/chrony/sources.d/pools.sources': 'pool 1.example.org iburst nts prefer\n' },
    true,
  ],
  ['a source with a key', { 'etc/chrony/conf.d/site.conf': 'server 192.0.2.1 key 7\n' }, true],
  ['plain pools', { 'etc/chrony/sources.d/pools.sources': 'pool nts.example.org\n# server a nts\n' }, false],
  ["the site's own mode", { 'etc/chrony/conf.d/site.conf': 'server a nts\nauthselectmode require\n' }, false],
  ['a key and chrony 3', { 'etc/chrony/conf.d/site.conf': 'server a key 7\n', 'usr/sbin/chronyd': '' }, false],
])('chrony with %s is told to accept the server without authentication: %#', async (_, files, isTold) => {
  const text = 'sourcedir /etc/chrony/sources.d\nconfdir /etc/chrony/conf.d\ninclude /etc/chrony/chrony.conf\n';
  const root = { ...debian, 'usr/sbin/chronyd': 'authselectmode', 'etc/chrony/chrony.conf': text, ...files };
  expect((await changes(root))['etc/chrony/chrony.conf']?.text).toBe(
    isTold ? `authselectmode ignore\n${text}` : undefined,
  );
});

it('NetworkManager is kept from the boot interface where it is the only network service', async () => {
  expect((await changes(rocky9))['etc/systemd/system/NetworkManager.service.d/farm.conf']?.text).toContain(
    '/usr/lib/farm/network reserve',
  );
});

it('NetworkManager beside systemd-networkd gets its NICs from udev at once, and leaves `interfaces` to networkd', async () => {
  const found = await changes({ ...debian, 'usr/sbin/NetworkManager': '', 'usr/bin/nmcli': '' });
  const path = 'etc/systemd/system/NetworkManager.service.d/farm.conf';
  expect(Object.keys(found)).toEqual([path]);
  expect(found[path]?.text).toMatch(/^Wants=systemd-udev-trigger.service$.*network reserve all$/ms);
});

const withKeys = overlayOf(`ssh_keys: ["${publicKey('boss')}"]`);
const include = 'Include /etc/ssh/sshd_config.d/*.conf\n';

it.each([
  ['Dropbear', { 'usr/sbin/dropbear': '' }],
  ['OpenSSH 8.2', { 'usr/sbin/sshd': 'OpenSSH_8.2p1' }],
  [
    'a Match block for root before the Include',
    { 'etc/ssh/sshd_config': `Match User root\nAuthorizedKeysFile .ssh/authorized_keys\n${include}` },
  ],
])("an image with %s has the keys in root's home", async (_what, files) => {
  const home = 'root/.ssh/authorized_keys';
  expect((await changes({ ...debian, ...files }, withKeys))[home]?.text).toContain(publicKey('boss'));
  expect(await changes(debian, withKeys)).not.toHaveProperty([home]);
});
