// Runs farm user on a farm.yaml with comments.

import { chownSync, mkdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { loadFarm } from '../../../src/config/config.ts';
import { makeImage } from '../../support/made-image.ts';
import { account, config, configure, directory, file, head, opens, start, useFarm, user } from './user-farm.ts';

useFarm();

describe('in a sealed farm', () => {
  const sealed = start.replace('sealed: false', 'sealed: true');
  const passwd = () => file('passwd', 'eve:x:1500:1500::/home/eve:/bin/sh\n');

  it.each([
    ['add', () => ['add', 'eve', '--no-password']],
    ['a dry run', () => ['add', 'eve', '--no-password', '--dry-run']],
    ['passwd', () => ['passwd', 'bob', '--no-password']],
    ['import', () => ['import', file('7a.csv', 'Tom Tester\n'), '--no-password']],
    [
      'a list that allows no password',
      () => ['import', passwd(), '--shadow', file('shadow', 'eve:*:19000:0:99999:7:::\n')],
    ],
  ])('%s makes no account that cannot log in', async (_, words) => {
    configure(sealed);
    expect((await user(...words())).stderr).toMatch(
      /only a password opens a user's files, and (eve|bob|ttester) would/,
    );
    expect(config()).toBe(sealed);
  });

  it('lets an account without a password stay, and one that is locked lose it', async () => {
    configure(sealed.replace('    uid: 1002', '    locked: true\n    uid: 1002'));
    expect((await user('passwd', 'bob', '--no-password')).status).toBe(0);
  });

  it("takes the server's accounts only with their passwords", () => {
    configure(`${sealed}users_from_server: 3000-3999\n`);
    expect(() => loadFarm(directory)).toThrow('as in `{ uids: 3000-3999, passwords: true }`');
  });
});

describe('--must-change', () => {
  it('marks the passwords of add, import and passwd, until passwd is used without it', async () => {
    const marked = () => loadFarm(directory).users.flatMap((each) => (each.mustChangePassword ? [each.name] : []));
    await user('add', 'eve', '--make-password', '--must-change');
    await user('import', file('7a.csv', 'Tom Tester\n'), '--must-change');
    await user('passwd', 'ann', 'bob', '--make-password', '--must-change');
    expect(marked()).toEqual(['ann', 'bob', 'eve', 'ttester']);
    await user('passwd', 'ann', 'bob', '--make-password');
    expect(marked()).toEqual(['eve', 'ttester']);
  });

  it('does not mark a user without a password, who could not change it', async () => {
    await user('import', file('7a.csv', 'Tom Tester\n'), '--no-password', '--must-change');
    expect(config()).toContain('ttester');
    expect(config()).not.toContain('must_change_password');
    configure(start.replace('uid: 1001', 'uid: 1001, must_change_password: true'));
    expect(account('ann')).not.toHaveProperty('mustChangePassword');
  });
});

describe('farm user add', () => {
  it('adds one line with the next uid, and changes nothing else', async () => {
    const ran = await user('add', 'no', '--full-name', 'Nö, #1', '--groups', 'staff', '--no-password');
    expect(ran).toEqual({ status: 0, stdout: 'no  uid 1003  Nö, #1\n', stderr: '' });
    expect(config()).toBe(
      start.replace('# The machines', '  "no": { uid: 1003, full_name: "Nö, #1", groups: [staff] }\n# The machines'),
    );
  });

  it.each(['', 'users:\n', 'users: {} # none yet\n', 'users: { ann: { uid: 1000 } }\n'])(
    'inserts the user correctly in a farm with %j',
    async (users) => {
      configure(`${head}${users}nodes:\n  n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.10 }\n`);
      expect((await user('add', 'eve', '--no-password')).status).toBe(0);
      expect(account('eve')?.uid).toBe(1001);
    },
  );

  it('prints a generated password once and stores only its hash', async () => {
    const { added } = JSON.parse((await user('add', 'eve', '--make-password', '--json')).stdout);
    expect(added).toMatchObject([{ name: 'eve', uid: 1003, home: '/home/eve', hasPassword: true }]);
    expect(opens('eve', added[0].password)).toBe(true);
    expect(config()).not.toContain(added[0].password);
  });

  it('neither prompts for a password nor changes anything in a dry run', async () => {
    expect((await user('add', 'eve', '--dry-run')).stdout).toContain('\n+  eve: { uid: 1003, password: "$6$');
    expect(config()).toBe(start);
  });

  it.each([
    [['ann'], 'ann: the login belongs to the user with uid 1001; choose another'],
    [['Eve\x1b'], '"Eve?" is not a valid login'],
    [['eve', '--uid', '1002'], 'uid 1002 belongs to bob'],
    [['eve', '--uid', '0'], '"0" is not a valid user uid'],
    [['staff'], 'name or number of group staff'],
    [['games'], 'the login belongs to an account of the image'],
    [['eve', '--groups', 'vidoe'], 'a group vidoe (did you mean video?)'],
  ])('refuses %j before prompting for a password', async (words, errorText) => {
    await makeImage(join(directory, 'images'), {
      name: 'debian-13',
      files: { 'etc/passwd': 'games:x:5:60::/:\n', 'etc/group': 'video:x:44:\n' },
    });
    expect(await user('add', ...words)).toMatchObject({ status: 2, stderr: expect.stringContaining(errorText) });
    expect(config()).toBe(start);
  });

  it('avoids uids that the server may allocate', async () => {
    configure(`${head}users_from_server: { uids: 59990-60000 }\nusers:\n  ann: { uid: 59989 }\n`);
    await user('add', 'zevex', '--no-password');
    expect(account('zevex')?.uid).toBe(65_536);
  });

  it('does not accidentally reuse the name or uid of a leftover home', async () => {
    const home = join(directory, 'shared/home/eold');
    mkdirSync(home, { recursive: true });
    if (process.getuid?.() === 0) chownSync(home, 1500, 1500);
    const { uid } = statSync(home);
    configure(head);
    expect((await user('add', 'eold', '--no-password')).stderr).toContain(
      `shared/home/eold exists already, and has the files of uid ${uid}`,
    );
    await user('import', file('class.csv', 'Name\nEve Old\n'), '--no-password');
    expect(account('eold2')).toBeDefined();
    expect(account('eold2')?.uid).not.toBe(uid);
  });
});

describe('farm user passwd', () => {
  it('generates a password for each user, and preserves comments', async () => {
    const [ann, bob] = JSON.parse((await user('passwd', 'ann', 'bob', '--make-password', '--json')).stdout);
    expect([opens('ann', ann.password), opens('bob', bob.password)]).toEqual([true, true]);
    const hidden = (text: string): string => text.replace(/"\$6\$[^"]+"/g, 'HASH');
    expect(hidden(config())).toBe(hidden(start).replace('Example }', 'Example, password: HASH }'));
  });

  it('removes a password', async () => {
    expect((await user('passwd', 'bob', '--no-password')).stdout).toBe('bob: no password\n');
    expect(account('bob')?.password).toBeUndefined();
  });

  it.each([
    [['anm'], 'farm.yaml has no user anm (did you mean ann?)'],
    [['ann', 'bob'], 'a typed password is for one user'],
  ])('refuses %j', async (words, errorText) => {
    expect(await user('passwd', ...words)).toMatchObject({ status: 2, stderr: expect.stringContaining(errorText) });
  });
});

describe('farm user list and remove', () => {
  it('lists users without their hashes', async () => {
    expect((await user('list')).stdout).toMatch(
      /^LOGIN .*\nann +1001 +no +\/home\/ann +- +farm.yaml +Ann Example\nbob +1002 +yes /,
    );
    expect((await user('list', '--json')).stdout).not.toContain('$6$');
  });

  it("removes the users' lines and reports where their files remain", async () => {
    expect((await user('remove', 'bob', 'ann')).stdout).toBe(
      'bob: removed; files stay in shared/home/bob\nann: removed; files stay in shared/home/ann\n',
    );
    expect(config()).toBe(`${head}users:\n  # Teachers\n# The machines\nnodes: {}\n`);
    await user('add', 'eve', '--no-password');
    expect(account('eve')).toBeDefined();
  });

  it('removes nobody if one is unknown, or in a dry run', async () => {
    expect((await user('remove', 'ann', 'eve', 'ed')).stderr).toContain('no user eve\nfarm.yaml has no user ed');
    expect((await user('remove', 'ann', '--dry-run')).stdout).toContain('\n-  ann:');
    expect(config()).toBe(start);
  });
});
