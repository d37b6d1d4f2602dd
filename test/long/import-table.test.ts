// The table of `farm image import` for a Debian 13 with all that it asks about. chrony has Ubuntu's kind of NTS pools, and
// SSSD's unit and PAM are set up as on EL10.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { removeTree } from '../../src/base/files/remove-tree.ts';
import { hostMirror } from '../../src/image/apt/host-mirror.ts';
import { makeBootableRoot } from '../support/bootable-root.ts';
import { type ImportedRoot, importRoot, writeFiles } from '../support/table-of-import.ts';

const packages = [
  'systemd-sysv,udev,kmod,iproute2,nfs-common,openssh-server,openssh-client,libnss-systemd,login,chrony',
  'sssd-ldap,libnss-sss,libpam-sss,systemd-repart,e2fsprogs',
].join(',');

const commonAuth = `auth [default=1 ignore=ignore success=ok] pam_usertype.so isregular
auth [default=1 ignore=ignore success=ok] pam_localuser.so
auth sufficient pam_unix.so
auth sufficient pam_sss.so forward_pass
auth required pam_deny.so
`;

const sssdConf = (provider: string) => ({
  'etc/sssd/sssd.conf': `[sssd]
services = nss, pam
domains = site
[domain/site]
id_provider = ${provider}
ldap_uri = ldap://ldap.example.org
ldap_search_base = dc=example,dc=org
`,
});

const ntsPool = 'pool ntp.example.org iburst nts prefer\n';
let imported: ImportedRoot;

beforeAll(async () => {
  const top = mkdtempSync(join(tmpdir(), 'farm-table-root-'));
  const root = join(top, 'root');
  const options = ['doc', 'man', 'locale'].map((name) => `--dpkgopt=path-exclude=/usr/share/${name}/*`);
  const source = `deb ${hostMirror('debian')} trixie main`;
  const args = ['--quiet', '--variant=essential', '--dpkgopt=force-unsafe-io', ...options, `--include=${packages}`];
  execFileSync('mmdebstrap', [...args, 'trixie', root, source], { stdio: 'inherit', timeout: 900_000 });
  makeBootableRoot(join(top, 'kernel'));
  execFileSync('cp', ['-a', '--parents', 'boot', 'usr/lib/modules', root], { cwd: join(top, 'kernel') });
  const unit = 'usr/lib/systemd/system/sssd.service';
  writeFiles(root, {
    [unit]: readFileSync(join(root, unit), 'utf8').replace(/^(User|Group)=root$/gm, '$1=sssd'),
    'etc/pam.d/common-auth': commonAuth,
    'etc/chrony/sources.d/pools.sources': ntsPool,
  });
  imported = await importRoot(root);
  removeTree(top);
}, 1_200_000);
afterAll(() => rmSync(imported.directory, { recursive: true }));

it("farm's overlay makes all of it work", async () => {
  expect(await imported.rows(sssdConf('ldap'), 'sssd: true')).toMatchObject({
    boot: 'yes: ',
    users: 'yes: ',
    'shared paths': 'yes: ',
    'farm ssh': 'yes: ',
    'ssh between nodes': 'yes: ',
    interfaces: 'yes: with systemd-networkd',
    disks: 'yes: ',
    time: 'yes: with chrony',
    SSSD: 'yes: ',
  });
});

it("without farm's changes, PAM, chrony and SSSD say no", async () => {
  const overlay = {
    ...sssdConf('ldap'),
    'etc/pam.d/common-auth': commonAuth,
    'etc/chrony/chrony.conf': 'sourcedir /etc/chrony/sources.d\n',
    'etc/systemd/system/sssd.service.d/farm.conf': '',
  };
  expect(await imported.rows(overlay, 'sssd: true')).toMatchObject({
    users: expect.stringMatching(/^no: PAM refuses a right password for login/),
    time: "no: chronyd does not follow the farm's server on a node without internet",
    SSSD: expect.stringMatching(/^no: SSSD does not start: /),
  });
});

it('chrony and SSSD name a mistake in their settings', async () => {
  const overlay = { ...sssdConf('lpad'), 'etc/chrony/conf.d/site.conf': 'sever 192.0.2.1\n' };
  expect(await imported.rows(overlay, 'sssd: true')).toMatchObject({
    time: expect.stringMatching(/^no: chronyd refuses its settings: .*site\.conf/),
    SSSD: expect.stringMatching(/^no: SSSD does not start: .*lpad/),
  });
});
