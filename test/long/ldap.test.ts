// Follows docs/nodes/ldap.md with a real slapd, SSSD, PAM and Slurm, on nodes that are namespaces. n1 runs slapd.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { documented } from '../support/batch-jobs.ts';
import { NativeQueue, timeout } from '../support/native-queue.ts';

const base = 'dc=example,dc=org';
const slapdConf = `include /etc/ldap/schema/core.schema
include /etc/ldap/schema/cosine.schema
include /etc/ldap/schema/nis.schema
modulepath /usr/lib/ldap
moduleload back_mdb
TLSCertificateFile /etc/sssd/ca.pem
TLSCertificateKeyFile /etc/slapd.key
database mdb
suffix ${base}
directory /var/tmp
`;
const entries = `dn: ${base}
objectClass: domain

dn: uid=carol,${base}
objectClass: account
objectClass: posixAccount
cn: Carol
uidNumber: 31001
gidNumber: 31000
homeDirectory: /people/carol
loginShell: /bin/sh
userPassword: plum-tree

dn: cn=physics,${base}
objectClass: posixGroup
gidNumber: 31002
memberUid: carol
`;
const sssdConf = documented('[sssd]', 'nodes/ldap.md').replace('ldap.example.org', '10.11.0.11');

let queue: NativeQueue;
const etc = (path: string): string => join(queue.directory, 'overlays/root/etc', path);
const home = (path: string): string => join(queue.directory, 'shared/home', path);

function logIn(password: string, line: string): Promise<string> {
  const answer = `PASSWORD=${password} SSH_ASKPASS=/etc/askpass SSH_ASKPASS_REQUIRE=force`;
  const options = '-o StrictHostKeyChecking=no -o NumberOfPasswordPrompts=1';
  return queue.onNode('n2', `${answer} ssh -n ${options} carol@127.0.0.1 '${line}'`);
}

beforeAll(async () => {
  queue = new NativeQueue('ldap', ['slapd'], { sssd: true });
  mkdirSync(etc('sssd'), { recursive: true });
  const request = 'req -x509 -newkey rsa:2048 -nodes -subj /CN=ldap -addext subjectAltName=IP:10.11.0.11'.split(' ');
  execFileSync('openssl', [...request, '-keyout', etc('slapd.key'), '-out', etc('sssd/ca.pem')], { stdio: 'pipe' });
  writeFileSync(etc('sssd/sssd.conf'), sssdConf, { mode: 0o600 });
  writeFileSync(etc('slapd.conf'), slapdConf);
  writeFileSync(etc('entries.ldif'), entries);
  writeFileSync(etc('askpass'), '#!/bin/sh\necho "$PASSWORD"\n', { mode: 0o755 });
  await queue.start();
  await queue.onNode('n1', 'slapadd -f /etc/slapd.conf -l /etc/entries.ldif && slapd -f /etc/slapd.conf -h ldaps:///');
  // These are the capabilities of sssd.service.
  const sssd = 'setpriv --bounding-set=-all,+setuid,+setgid,+dac_read_search sssd -i >/run/sssd.log 2>&1 &';
  for (const node of ['n1', 'n2'] as const) {
    await queue.onNode(node, sssd);
    await vi.waitFor(() => queue.onNode(node, 'id carol'), timeout);
  }
  await queue.onNode(
    'n2',
    'ssh-keygen -q -t ed25519 -N "" -f /run/key && mkdir -p /run/sshd && /sbin/sshd -h /run/key',
  );
});

afterAll(async () => {
  await queue?.close();
});

it('refuses a wrong password, and makes no home', async () => {
  await expect(logIn('pear-tree', 'true')).rejects.toThrow('Permission denied');
  expect(existsSync(home('carol'))).toBe(false);
});

it("makes a private home from /etc/skel at a user's first login", async () => {
  expect(await logIn('plum-tree', 'pwd; ls .profile')).toBe('/home/carol\n.profile');
  expect(statSync(home('carol'))).toMatchObject({ uid: 31_001, gid: 31_000, mode: 0o40700 });
  expect(await queue.root('farm doctor || true')).not.toMatch(/^(warn|bad) +(homes|sssd)/m);
});

it("keeps the queue for farm.yaml's users while sssd.conf is broken, and says so", async () => {
  writeFileSync(etc('sssd/sssd.conf'), '[sssd');
  await expect.poll(() => readFileSync(queue.log, 'utf8'), timeout).toContain("the directory's users cannot run jobs");
  await expect.poll(() => queue.ann('srun -Q id -un'), timeout).toBe('ann');
});

it('runs her jobs, with her groups, once that file is repaired', async () => {
  writeFileSync(etc('sssd/sssd.conf'), sssdConf);
  await expect.poll(() => logIn('plum-tree', 'srun -Q -N2 id -un'), timeout).toBe('carol\ncarol');
  await logIn('plum-tree', 'sbatch --wait --nodelist=n1 --output=out --wrap id');
  expect(readFileSync(home('carol/out'), 'utf8')).toMatch(/^uid=31001\(carol\).*31002\(physics\)/);
});
