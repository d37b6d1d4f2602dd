// Logins in a sealed farm, with the real PAM, login, su and sshd of the image and real tunnels, without an emulator.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { tunnelAddress } from '../../src/cluster/tunnel.ts';
import { tunnelsFile } from '../../src/features/sealed/seal.ts';
import { crypt, hashPassword } from '../support/crypt.ts';
import { as, PamFarm, type PamNode } from '../support/pam-farm.ts';

const users = {
  ann: { uid: 2001, password: crypt('secret-ann', '$y$j9T$salt') },
  bob: { uid: 2002, password: hashPassword('secret-bob') },
  cat: { uid: 2003, password: hashPassword('secret-first'), must_change_password: true },
  dan: { uid: 2004, password: hashPassword('secret-first'), must_change_password: true },
  eve: { uid: 2005, password: hashPassword('secret-eve') },
};

let lab: PamFarm;

/** Returns the uids that the server has stored as logged in. */
function loginsOf(node: PamNode): readonly number[] {
  const journal = readFileSync(join(lab.directory, 'state', tunnelsFile), 'utf8');
  const records = journal.match(/\{.*\}/g)?.map((line) => JSON.parse(line)) ?? [];
  return records.findLast((record) => record.node === node).logins;
}

/** Lets the node look for logouts, as if the last authentication had been `seconds` ago. */
function loginsAfter(node: PamNode, seconds: number): readonly number[] {
  lab.run(node, `touch -c -d '${seconds} seconds ago' /run/farm-logins/*.login && /usr/lib/farm/report-logouts once`);
  return loginsOf(node);
}

beforeAll(async () => {
  lab = new PamFarm('passwords-sealed', { sealed: true, users });
  await Promise.all([lab.startServer(), lab.boot(tunnelAddress)]);
  await lab.openTunnels();
});
afterAll(() => lab?.close());

it('gives nodes no hashes', () => {
  expect(lab.run('n1', 'getent shadow ann bob')).toMatch(/^ann:!\*:.*\nbob:!\*:/);
  const overlay = readFileSync(join(lab.directory, 'n1.tar'), 'latin1');
  expect(Object.values(users).filter(({ password }) => overlay.includes(password))).toEqual([]);
});

describe('the server', () => {
  it.each([
    ['login', 'n1', 'setsid --wait --ctty login ann', ['secret-ann', 'whoami']],
    ['login after a typo', 'n1', 'setsid --wait --ctty login ann', ['typo', 'ann', 'secret-ann', 'whoami']],
    ['su', 'n1', as('bob', 'su ann -c whoami'), ['secret-ann']],
    ['sshd', 'n2', 'ssh ann@n2 whoami', ['secret-ann']],
  ] as const)('checks the password for %s, and has the login until its end', async (_, node, line, answers) => {
    expect((await lab.type('n1', line, answers)).screen).toMatch(/^ann$/m);
    expect({ n1: loginsOf('n1'), n2: loginsOf('n2') }).toEqual({ n1: [], n2: [], [node]: [2001] });
    await expect.poll(() => loginsAfter(node, 60)).toEqual([]);
  });

  it('refuses a wrong password, so that login asks again', async () => {
    const { screen } = await lab.type('n1', 'pamtester login ann authenticate', ['secret-bob']);
    expect(screen).toContain('Authentication failure');
    expect(loginsOf('n1')).toEqual([]);
  });

  it('checks the password for a screen locker, which runs as the user and makes no login', async () => {
    const typed = await lab.type('n1', as('ann', 'pamtester locker ann authenticate setcred'), ['secret-ann']);
    expect(typed).toMatchObject({ status: 0 });
    expect(loginsOf('n1')).toEqual([]);
  });

  it('lets guesses from a session close neither the login screen nor another PC', async () => {
    const guesses = lab.run(
      'n1',
      `for i in 1 2 3 4 5 6; do echo $i | PAM_USER=eve PAM_SERVICE=login ${as('bob', '/usr/lib/farm/pam-auth login')}; done; true`,
    );
    expect(guesses).toMatch(/^Too many wrong passwords: wait \d+ s, or use another PC$/);
    expect(await lab.type('n1', 'pamtester lightdm eve authenticate', ['secret-eve'])).toMatchObject({ status: 0 });
    expect(await lab.type('n2', as('bob', 'su eve -c true'), ['secret-eve'])).toMatchObject({ status: 0 });
    expect([loginsAfter('n1', 60), loginsAfter('n2', 60)]).toEqual([[], []]);
  });
});

describe('a login', () => {
  it('lasts while a process is left behind', async () => {
    const line = "ssh bob@n2 'nohup sleep 1000 >/dev/null 2>&1 &'";
    expect(await lab.type('n1', line, ['secret-bob'])).toMatchObject({ status: 0 });
    expect(loginsAfter('n2', 5000)).toEqual([2002]);
    lab.run('n2', 'kill $(pgrep -u bob)');
    await expect.poll(() => loginsAfter('n2', 5000)).toEqual([]);
  });

  it('lasts before the first process while the authenticating program runs, but not for ever', async () => {
    const waiting = `(echo secret-bob; sleep 1000) | pamtester lightdm bob authenticate chauthtok`;
    lab.run('n1', `{ ${waiting}; } >/tmp/said 2>&1 & until grep -qs 'New password' /tmp/said; do sleep 0.1; done`);
    expect(loginsAfter('n1', 60)).toEqual([2002]);
    expect(loginsAfter('n1', 5000)).toEqual([]);
  });

  it('is ended later if the server cannot be reached', async () => {
    await lab.type('n1', as('ann', 'su bob -c true'), ['secret-bob']);
    lab.run('n1', 'ip route add unreachable 198.19.0.1 table 7 && ip rule add table 7');
    expect(() => loginsAfter('n1', 60)).toThrow('cannot be reached');
    expect(loginsOf('n1')).toEqual([2002]);
    lab.run('n1', 'ip rule delete table 7');
    expect(loginsAfter('n1', 60)).toEqual([]);
  });
});

it("keeps keys for root and the image's accounts, and their passwords on the node, but asks users", async () => {
  const key = lab.run('n1', "ssh-keygen -q -N '' -t ed25519 -f /root/.ssh/id_ed25519; cat /root/.ssh/id_ed25519.pub");
  lab.run('n2', 'useradd -m local && echo local:secret-local | chpasswd');
  lab.run(
    'n2',
    `for home in ~root ~local ~ann; do mkdir -p $home/.ssh; echo '${key}' >$home/.ssh/authorized_keys; done`,
  );
  const whoami = (user: string) => lab.run('n1', `ssh -o BatchMode=yes ${user}@n2 whoami 2>&1; true`);
  expect(['root', 'local', 'ann'].map(whoami)).toEqual(['root', 'local', 'ann@n2: Permission denied (password).']);
  expect(await lab.type('n2', as('bob', 'su local -c true'), ['secret-local'])).toMatchObject({ status: 0 });
  expect(lab.run('n2', 'su ann -c whoami')).toBe('ann');
  expect(loginsOf('n2')).toEqual([]);
});

it('lets no node vouch for a user', () => {
  const ssh = as('ann', 'ssh -o BatchMode=yes -o HostbasedAuthentication=yes n2 whoami');
  expect(lab.run('n1', `${ssh} 2>&1; true`)).toBe('ann@n2: Permission denied (password).');
});

describe('a first password', () => {
  it('is changed at a display manager, to another one', async () => {
    const line = `pamtester lightdm cat authenticate 'chauthtok(PAM_CHANGE_EXPIRED_AUTHTOK)' setcred`;
    const same = await lab.type('n1', line, ['secret-first', 'secret-first', 'secret-first']);
    expect(same).toEqual({ status: 1, screen: expect.stringContaining('same as the old one') });
    expect(await lab.type('n1', line, ['secret-first', 'secret-cat', 'secret-cat'])).toMatchObject({ status: 0 });
    expect(await lab.type('n2', 'pamtester lightdm cat authenticate', ['secret-cat'])).toMatchObject({ status: 0 });
  });

  it('is changed over SSH', async () => {
    const { screen } = await lab.type('n1', 'ssh dan@n2', ['secret-first', 'secret-first', 'secret-dan', 'secret-dan']);
    expect(screen).toMatch(/required to change your password.*updated successfully/s);
    expect(await lab.type('n1', 'pamtester lightdm dan authenticate', ['secret-dan'])).toMatchObject({ status: 0 });
    expect(lab.log).not.toContain('secret-');
  });
});
