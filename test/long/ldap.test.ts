// Follows docs/nodes/ldap.md with a real slapd, Samba, SSSD, PAM and Slurm, on nodes that are namespaces.
import { execFileSync } from 'node:child_process';
import { chmodSync, chownSync, existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { socketsOf } from '../../src/features/sssd/on-server/daemon.ts';
import { DirectoryFarm } from '../interop/features/sealed/directory-farm.ts';
import { inside } from '../interop/support/namespaces.ts';
import { documented } from '../support/batch-jobs.ts';
import { base, Samba, Slapd } from '../support/directory-servers.ts';
import { command } from '../support/farm-under-test.ts';
import { NativeQueue, timeout } from '../support/native-queue.ts';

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

describe('an open farm, whose n1 runs slapd', () => {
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
    await queue.onNode(
      'n1',
      'slapadd -f /etc/slapd.conf -l /etc/entries.ldif && slapd -f /etc/slapd.conf -h ldaps:///',
    );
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
    await expect
      .poll(() => readFileSync(queue.log, 'utf8'), timeout)
      .toContain("the directory's users cannot run jobs");
    await expect.poll(() => queue.ann('srun -Q id -un'), timeout).toBe('ann');
  });

  it('runs her jobs, with her groups, once that file is repaired', async () => {
    writeFileSync(etc('sssd/sssd.conf'), sssdConf);
    await expect.poll(() => logIn('plum-tree', 'srun -Q -N2 id -un'), timeout).toBe('carol\ncarol');
    await logIn('plum-tree', 'sbatch --wait --nodelist=n1 --output=out --wrap id');
    expect(readFileSync(home('carol/out'), 'utf8')).toMatch(/^uid=31001\(carol\).*31002\(physics\)/);
  });
});

const admitted = /admitted$/;
const notAdmitted = /does not let this account log in/;

describe('a sealed farm with slapd', () => {
  const carol = { uid: 31_001, gid: 31_000 };
  const user = (name: string, uid: number, more = '') =>
    `dn: uid=${name},${base}\nobjectClass: account\nobjectClass: posixAccount\nobjectClass: shadowAccount\ncn: ${name}\n` +
    `uidNumber: ${uid}\ngidNumber: 31000\nhomeDirectory: /people/${name}\nloginShell: /bin/sh\nuserPassword: plum-tree\n${more}\n`;
  const group = (name: string, gid: number) =>
    `dn: cn=${name},${base}\nobjectClass: posixGroup\ngidNumber: ${gid}\nmemberUid: carol\n\n`;
  const configuration = `${sssdConf.replace('10.11.0.11', '127.0.0.1').replace('= expire', '= expire, filter')}ldap_access_filter = (!(description=visitor))\n`;
  let lab: DirectoryFarm;
  let slapd: Slapd;

  beforeAll(async () => {
    lab = new DirectoryFarm();
    await lab.start(configuration);
    slapd = new Slapd(lab.space, lab.path('slapd'));
    await slapd.start(
      [
        `${entries}\n`,
        user('dave', 31_003, 'shadowExpire: 10\n'),
        user('erin', 31_004, 'description: visitor\n'),
        user('frank', 31_005),
        user('mallory', 2001),
        user('ann', 31_006),
        group('sudo', 31_007),
        group('admins', 27),
        group('friends', 2001),
      ].join(''),
    );
    lab.writeSssdFile('ca.pem', slapd.certificate);
    await lab.waitForUser('carol');
  });

  afterAll(async () => {
    await slapd?.stop();
    await lab?.remove();
  });

  it('refuses a wrong or empty password, and an account that has expired or is not admitted', async () => {
    for (const password of ['pear-tree', '']) expect(await lab.pam('login', 'carol', [password])).not.toMatch(admitted);
    for (const name of ['dave', 'erin']) expect(await lab.pam('login', name, ['plum-tree'])).toMatch(notAdmitted);
    expect(existsSync(lab.path('shared/home/carol'))).toBe(false);
  });

  it('gives a user her home and groups, on her node alone, until she logs out', async () => {
    expect(await lab.ssh('carol', 'plum-tree', 'pwd; id -Gn; sleep 1000 >/dev/null 2>&1 & echo $! >pid')).toMatch(
      /^\/home\/carol\n.*31000 (physics sudo@directory|sudo@directory physics)$/s,
    );
    writeFileSync(lab.path('shared/home/notes'), 'notes', { mode: 0o640 });
    chownSync(lab.path('shared/home/notes'), 0, 31_002);
    const reads = (node: 'n1' | 'n2') =>
      Promise.all([lab.mayRead(node, carol, 'carol/pid'), lab.mayRead(node, { ...carol, gid: 31_002 }, 'notes')]);
    expect([await reads('n1'), await reads('n2')]).toEqual([
      [true, true],
      [false, false],
    ]);
    await lab.run('kill $(cat /home/carol/pid)');
    await lab.logOut();
    expect(await reads('n1')).toEqual([false, false]);
  });

  it('gives nobody the name or uid of a user of farm.yaml', async () => {
    expect(await lab.run('id mallory; id -u ann')).toMatch(/no such user\n2001$/);
    expect(await lab.heard('sssd.refused')).toMatchObject({ user: 'mallory', reason: 'uid 2001 belongs to the farm' });
    expect(await lab.pam('login', 'ann', ['plum-tree'])).not.toMatch(admitted);
  });

  it('has nothing for doctor to find', async () => {
    const findings = await inside(lab.space, command, ['-C', lab.directory, 'doctor']);
    expect(findings).toMatch(/^ok +sssd/m);
  });

  it('changes a password', async () => {
    expect(await lab.pam('passwd', 'frank', ['plum-tree', 'fig-tree', 'fig-tree'], 'chauthtok')).toMatch(admitted);
    expect(await lab.pam('login', 'frank', ['plum-tree'])).not.toMatch(admitted);
    expect(await lab.pam('login', 'frank', ['fig-tree'])).toMatch(admitted);
  });

  it('admits users with an image from the time when the farm was open', async () => {
    const account = 'account [default=bad success=ok user_unknown=ignore] pam_sss.so';
    await lab.run(`cp /etc/pam.d/login /etc/pam.d/old; echo '${account}' >>/etc/pam.d/old`);
    await lab.run(
      'cd /var/lib/sss/pipes; for each in pam private/pam; do timeout -s KILL 1 socat UNIX-LISTEN:$each -; done; chmod 666 pam; chmod 600 private/pam',
    );
    expect(await lab.pam('old', 'ann', ['secret-ann'])).not.toMatch(admitted);
    await lab.run('systemd-tmpfiles --remove /etc/tmpfiles.d/farm-sssd.conf');
    expect(await lab.pam('old', 'ann', ['secret-ann'])).toMatch(admitted);
    expect(await lab.pam('old', 'carol', ['plum-tree'])).toMatch(admitted);
  });

  it("keeps logins and names while the directory hangs, and admits farm.yaml's users", async () => {
    slapd.signal('SIGSTOP');
    onTestFinished(() => slapd.signal('SIGCONT'));
    let hasAnswered = false;
    const waiting = lab.pam('login', 'frank', ['fig-tree']).finally(() => {
      hasAnswered = true;
    });
    expect(await lab.pam('login', 'ann', ['secret-ann'])).toMatch(admitted);
    expect(hasAnswered).toBe(false);
    expect(await waiting).toContain('cannot reach the directory');
    expect(await lab.mayRead('n1', carol, 'carol/pid')).toBe(true);
    expect(await lab.run('id -u carol')).toBe('31001');
  });

  it('says why SSSD does not start, and starts it when its file is repaired', async () => {
    lab.events = [];
    lab.writeSssdFile('sssd.conf', '[sssd');
    expect((await lab.heard('sssd.failed'))['error']).toMatch(/^SSSD has ended: .*(pars|config)/i);
    lab.writeSssdFile('sssd.conf', configuration);
    await expect.poll(() => lab.pam('login', 'frank', ['fig-tree'])).toMatch(admitted);
  });
});

describe('a sealed farm with a Samba domain', () => {
  const password = 'Plum-tree-7';
  let lab: DirectoryFarm;
  let samba: Samba;

  beforeAll(async () => {
    lab = new DirectoryFarm();
    await lab.start('', '--no-sssd');
    // Samba reads the group policies as the server's account.
    chmodSync(lab.directory, 0o755);
    samba = new Samba(lab.space, lab.path('samba'));
    await samba.start();
    for (const name of ['farm', 'Carol', 'dave', 'erin', 'müller']) await samba.tool('user', 'create', name, password);
    await samba.tool('user', 'create', 'frank', password, '--must-change-at-next-login');
    await samba.tool('group', 'add', 'physics');
    await samba.tool('group', 'addmembers', 'physics', 'Carol');
    await samba.tool('user', 'disable', 'dave');
    await samba.tool('user', 'setexpiry', 'erin', '--days=0');
    lab.writeSssdFile('ca.pem', samba.certificate);
    await samba.onMember('sh', '-c', `printf %s '${Samba.password}' | adcli join --stdin-password example.org`);
    samba.startOnMember(command, '-C', lab.directory, 'sssd', 'serve');
  });

  afterAll(async () => {
    await samba?.stop();
    await lab?.remove();
  });

  /** On a busy machine, SSSD would otherwise take the domain for unreachable. */
  const patience = 'krb5_auth_timeout = 60\nldap_opt_timeout = 60\nldap_search_timeout = 60\n';
  const bound = sssdConf
    .replace('10.11.0.11', 'dc.example.org')
    .replace(/.*\n$/, () =>
      documented('ldap_account_expire_policy = ad', 'nodes/ldap.md').replace('PASSWORD', password),
    );
  describe.each([
    ['an account that reads', bound],
    ['a server that has joined', documented('[sssd]\n    domains = example.org', 'nodes/ldap.md')],
  ])('and %s', (_, configuration) => {
    beforeAll(async () => {
      const inode = () => statSync(join(socketsOf(lab.directory), 'pam'), { throwIfNoEntry: false })?.ctimeMs;
      const before = inode();
      lab.writeSssdFile('sssd.conf', `${configuration}${patience}`);
      await vi.waitFor(() => expect(inode()).not.toBe(before), timeout);
      await lab.waitForUser('carol');
    });

    it('admits a user, however she spells her name, with her home and groups', async () => {
      expect(await lab.ssh('CAROL', password, 'pwd; id -Gn')).toMatch(/^\/home\/carol\ndomain users.* physics/);
      const { uid, gid } = statSync(lab.path('shared/home/carol'));
      expect(await lab.mayRead('n1', { uid, gid }, 'carol/.profile')).toBe(true);
      expect(await lab.mayRead('n2', { uid, gid }, 'carol/.profile')).toBe(false);
      await lab.logOut();
      expect(await lab.mayRead('n1', { uid, gid }, 'carol/.profile')).toBe(false);
      expect(await lab.ssh('müller', password, 'pwd')).toBe('/home/müller');
    });

    it('refuses a wrong password, and a disabled or expired account', async () => {
      expect(await lab.pam('login', 'carol', ['Pear-tree-7'])).not.toMatch(admitted);
      for (const name of ['dave', 'erin']) expect(await lab.pam('login', name, [password])).not.toMatch(admitted);
      expect(await lab.pam('login', 'carol', [password])).toMatch(admitted);
    });
  });

  it('makes a user of the joined domain change a first password, to one that the domain accepts', async () => {
    expect(await lab.pam('lightdm', 'frank', [password])).toMatch(/required to change|has expired/);
    const change = (next: string) => lab.changeExpiredPassword('frank', next);
    expect(await change('simple')).toContain('The directory has not changed the password');
    expect(await change('Fig-tree-8')).toBe('changed');
    expect(await lab.pam('lightdm', 'frank', ['Fig-tree-8'])).toMatch(admitted);
  });
});
