// Users log in from node to node with the real ssh, sshd and PAM of the image, without an emulator.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { hashPassword } from '../support/crypt.ts';
import { as, PamFarm } from '../support/pam-farm.ts';

const password = hashPassword('secret');
const users = {
  ann: { uid: 2001, password },
  bob: { uid: 2002 },
  locked: { uid: 2003, password, locked: true },
  expired: { uid: 2004, password, expires: '2020-01-01' },
  fresh: { uid: 2005, password, must_change_password: true },
  removed: { uid: 2006, password },
};

let lab: PamFarm;

const whoami = (user: string, target = 'n2'): string =>
  lab.run('n1', `${as(user, `ssh -o BatchMode=yes ${target} whoami`)} 2>&1; echo $?`);
const denied = /Permission denied.*\s+255$/;

beforeAll(async () => {
  lab = new PamFarm('ssh-between-nodes', { users });
  await lab.boot('10.11.0.1');
});
afterAll(() => lab?.close());

it.each(['n2', 'N2', 'n2.farm.lan', '10.11.0.12'])('admits a user to %s without a question or a warning', (target) => {
  expect(whoami('ann', target)).toBe('ann\n0');
});

it('admits a user who has no password', () => {
  expect(whoami('bob')).toBe('bob\n0');
});

it('admits as many logins at once as a large node has CPUs', () => {
  const logins = `seq 32 | ${as('ann', 'xargs -P 32 -n 1 ssh -o BatchMode=yes n2 echo')} | wc -l`;
  expect(lab.run('n1', logins)).toBe('32');
});

it("admits neither root, nor anybody under another's name", () => {
  expect(whoami('root')).toMatch(denied);
  expect(whoami('ann', 'root@n2')).toMatch(denied);
  expect(whoami('ann', 'bob@n2')).toMatch(denied);
});

it.each(['locked', 'expired'])('refuses an account that is %s', (user) => {
  expect(whoami(user)).toMatch(/account has expired.*\s255$/s);
});

it('refuses a user whom only the calling node still knows', () => {
  lab.run('n2', 'rm /etc/userdb/removed.user /etc/userdb/2006.user');
  expect(whoami('removed')).toMatch(denied);
});

it('runs no command before a first password is changed', () => {
  expect(whoami('fresh')).toMatch(/Password change required.*\s1$/s);
});

it('leaves ssh to other machines as it is', () => {
  const settings = (host: string) => lab.run('n1', `ssh -TG ${host} | grep -E '^(hostbasedauth|serveraliveint)'`);
  expect(settings('n2')).toBe('hostbasedauthentication yes\nserveraliveinterval 15');
  expect(settings('elsewhere')).toBe('hostbasedauthentication no\nserveraliveinterval 0');
});

it('follows the list of nodes without a restart of sshd', () => {
  lab.run('n2', 'sed -i /^n1/d /etc/ssh/shosts.equiv');
  expect(whoami('ann')).toMatch(denied);
  lab.updateFiles();
  expect(whoami('ann')).toBe('ann\n0');
});
