// Users of a directory in a sealed farm, with a real server, tunnels, PAM, NSS and sshd, and a stand-in for SSSD.
import { chownSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { systemClock } from '../../../../src/base/clock.ts';
import { silentLog } from '../../../../src/base/log.ts';
import { tunnelAddress } from '../../../../src/cluster/tunnel.ts';
import { initFarm } from '../../../../src/config/edit/init-farm.ts';
import { DirectoryLogins } from '../../../../src/features/sealed/directory-logins.ts';
import { Seal } from '../../../../src/features/sealed/seal.ts';
import { socketsOf } from '../../../../src/features/sssd/on-server/daemon.ts';
import { pamResults } from '../../../../src/features/sssd/on-server/protocol.ts';
import { LiveFarm } from '../../../../src/overlays/live.ts';
import { DirectoryFarm, directoryFarmConfig } from './directory-farm.ts';
import { FakeSssd, type FakeUser } from './fake-sssd.ts';

const admitted = /admitted$/;
const carol = { uid: 31_001, gid: 31_000 };
const user = (uid: number, more: Partial<FakeUser> = {}): FakeUser => ({
  uid,
  gid: 31_000,
  gids: [],
  password: 'plum-tree',
  ...more,
});

const lab = new DirectoryFarm();
const sssd = new FakeSssd(socketsOf(lab.directory));

beforeAll(async () => {
  sssd.users
    .set('carol', user(carol.uid, { gids: [31_002, 31_003, 31_004, 27, 2001] }))
    .set('dave', user(31_005, { account: pamResults.accountExpired }))
    .set('frank', user(31_006, { account: pamResults.needsNewPassword }))
    .set('mallory', user(2001))
    .set('boss', user(0));
  sssd.groups.set('physics', 31_002).set('sudo', 31_003).set('tty', 31_004).set('admins', 27).set('friends', 2001);
  await sssd.start();
  await lab.start('ldap_default_authtok = bind-secret\n', '--no-sssd');
});

afterAll(async () => {
  await lab.remove();
  await sssd.stop();
});

it("keeps SSSD's files from the nodes", () => {
  expect(readFileSync(lab.path('n1.tar'), 'latin1')).not.toContain('bind-secret');
});

it("gives nodes the directory's names, but no id or group of the farm, the image or the node", async () => {
  expect(await lab.run('getent passwd carol 31001 mallory boss; id carol')).toBe(
    `${'carol:x:31001:31000:A name:/home/carol:/bin/sh\n'.repeat(2)}uid=31001(carol) gid=31000 groups=31000,31002(physics),31003(sudo@directory)`,
  );
  const logIn = (name: string) =>
    lab
      .machine('n2')
      .curl(
        `${tunnelAddress}/directory/login`,
        '--local-port',
        '700-900',
        '--data-binary',
        `${name}\nconsole\nplum-tree`,
      );
  for (const name of ['mallory', 'boss']) expect(await logIn(name)).toBe('the password is wrong');
});

it('refuses a wrong or empty password, and a closed account', async () => {
  for (const password of ['pear-tree', '']) expect(await lab.pam('sshd', 'carol', [password])).not.toMatch(admitted);
  expect(await lab.pam('sshd', 'dave', ['plum-tree'])).toContain('The directory does not let this account log in here');
});

it("makes a home, and opens it and her groups' files to her node until she logs out", async () => {
  expect(await lab.ssh('carol', 'plum-tree', 'pwd')).toMatch(/^\/home\/carol$/m);
  expect(statSync(lab.path('shared/home/carol'))).toMatchObject(carol);
  for (const gid of [31_002, 31_009, 2001]) {
    writeFileSync(lab.path(`shared/home/${gid}`), 'notes', { mode: 0o640 });
    chownSync(lab.path(`shared/home/${gid}`), 0, gid);
  }
  const reads = (node: 'n1' | 'n2') =>
    Promise.all([
      lab.mayRead(node, carol, 'carol/.profile'),
      ...[31_002, 31_009, 2001].map((gid) => lab.mayRead(node, { ...carol, gid }, String(gid))),
    ]);
  expect(await reads('n1')).toEqual([true, true, false, false]);
  expect(await reads('n2')).not.toContain(true);
  const logins = await lab.machine('n2').curl(`${tunnelAddress}/agent/logins?id=1`, '--local-port', '700-900');
  expect(JSON.parse(logins)).toEqual({ logins: [{ ...carol, groups: [31_002, 31_003, 31_004] }] });
  await lab.logOut();
  expect(await reads('n1')).not.toContain(true);
});

it('has an expired password changed', async () => {
  expect(await lab.pam('other', 'frank', ['plum-tree'])).toContain('required to change your password');
  expect(await lab.changeExpiredPassword('frank', 'fig-tree')).toBe('changed');
  expect(await lab.pam('other', 'frank', ['fig-tree'])).toMatch(admitted);
});

it("admits farm.yaml's users while another login waits for the directory", async () => {
  await lab.run('id carol');
  const { promise, resolve } = Promise.withResolvers<void>();
  sssd.stall = promise;
  const before = sssd.connections;
  const waiting = lab.pam('sshd', 'carol', ['plum-tree']);
  await expect.poll(() => sssd.connections).toBeGreaterThan(before);
  expect(await lab.pam('sshd', 'ann', ['secret-ann'])).toMatch(admitted);
  resolve();
  expect(await waiting).toMatch(admitted);
});

it('ends a login whose uid farm.yaml takes', async () => {
  lab.configure(directoryFarmConfig('bob: { uid: 31001 }'));
  await expect.poll(() => lab.mayRead('n1', carol, 'carol/.profile')).toBe(false);
});

it('follows the groups and closed accounts of those who are logged in, and ends no login for an outage', async () => {
  const top = mkdtempSync(join(tmpdir(), 'farm-review-'));
  const directory = join(top, 'lab');
  initFarm(directory, { interface: 'eth1', address: '10.11.0.1/24' }, []);
  writeFileSync(join(directory, 'farm.yaml'), lab.text('farm.yaml'));
  const live = new LiveFarm({ directory, builtinOverlays: [], programFiles: [], log: silentLog });
  const seal = new Seal(live, async () => {});
  const other = new FakeSssd(socketsOf(directory));
  onTestFinished(async () => {
    await Promise.all([seal.close(), other.stop()]);
    rmSync(top, { recursive: true });
  });
  const logins = new DirectoryLogins({ live, log: silentLog, clock: systemClock });
  const review = async () => {
    await logins.review(seal, new AbortController().signal);
    return seal
      .directoryLoginsOf('n1')
      .map(({ name, groups }) => `${name} ${groups}`.trim())
      .sort();
  };
  for (const [name, uid] of Object.entries({ dave: 31_005, erin: 31_006, frank: 31_007 }))
    await seal.logInFromDirectory('n1', { name, service: 'login', uid, gid: 31_000, groups: [31_002] });
  const all = ['dave 31002', 'erin 31002', 'frank 31002'];
  expect(await review()).toEqual(all);
  // An SSSD that has started during an outage knows nobody.
  await other.start();
  expect(await review()).toEqual(all);
  other.users
    .set('dave', user(31_005, { account: pamResults.denied }))
    .set('erin', user(31_006))
    .set('frank', user(31_007));
  other.isOffline = true;
  expect(await review()).toEqual(all);
  other.isOffline = false;
  expect(await review()).toEqual(['erin', 'frank']);
  other.users.delete('frank');
  expect(await review()).toEqual(['erin']);
});
