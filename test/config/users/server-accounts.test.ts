// Tests exporting the server's accounts to nodes: selection from passwd, group and shadow, rejections, and reloading.

import { mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterEach, describe, expect, it } from 'vitest';
import { FarmError } from '../../../src/base/errors.ts';
import { builtinOverlays } from '../../../src/cli/package.ts';
import { parseFarm } from '../../../src/config/config.ts';
import type { ServerUsers } from '../../../src/config/users/accounts.ts';
import { readServerAccounts, withAccounts } from '../../../src/config/users/server-account-files.ts';
import { serverAccounts, withServerAccounts } from '../../../src/config/users/server-accounts.ts';
import { LiveFarm } from '../../../src/overlays/live.ts';

const head = 'name: lab\nsealed: false\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24 } }\n';
const farm = (text: string) => parseFarm(`${head}${text}`, '/f');
const people: ServerUsers = { first: 1000, last: 59_999, passwords: false, groups: [], except: [] };
const hash = '$6$farmfarm$0123456789abcdefghijklmnopqrstuv';

const passwd = `root:x:0:0:root:/root:/bin/bash
games:x:5:60:games:/usr/games:/usr/sbin/nologin
nobody:x:65534:65534:nobody:/nonexistent:/usr/sbin/nologin
bob:x:1002:100:Bob "B" Example,Room 1,,:/home/bob:
ann:x:1001:1001:Ann Example:/home/ann:/bin/zsh
+@lab::::::
nonsense
`;
const group = `root:x:0:
sudo:x:27:ann
video:x:44:ann,bob
users:x:100:
ann:x:1001:
students:x:2000:ann,bob,root
far:x:70000:ann
nogroup:x:65534:
`;
const shadow = `root:${hash}:19000:0:99999:7:::\nann:${hash}:19000:0:99999:7:::\nbob:!${hash}:19000:0:99999:7:::\n`;
const texts = { passwd, group, shadow };

const ann = {
  name: 'ann',
  uid: 1001,
  gid: 1001,
  fullName: 'Ann Example',
  home: '/home/ann',
  shell: '/bin/zsh',
  groups: ['students'],
  sshKeys: [],
  isFromServer: true,
  password: undefined,
};
const bob = {
  name: 'bob',
  uid: 1002,
  gid: 100,
  fullName: 'Bob B Example',
  home: '/home/bob',
  shell: '/bin/sh',
  groups: ['students'],
  sshKeys: [],
  isFromServer: true,
  password: undefined,
  locked: true,
};

describe("the server's accounts", () => {
  it('include users and groups in the id range, but not system accounts', () => {
    expect(serverAccounts(people, texts)).toEqual({
      users: [ann, bob],
      groups: [
        { name: 'ann', gid: 1001 },
        { name: 'students', gid: 2000 },
      ],
      warnings: [],
    });
  });

  it.each<[string, Partial<ServerUsers>, object]>([
    ['a name under except is left out', { except: ['bob'] }, { users: [ann] }],
    ['a narrower range', { first: 1002 }, { users: [{ ...bob }], groups: [{ name: 'students', gid: 2000 }] }],
    [
      'a primary group beyond the range comes with its user',
      { first: 1001, last: 1001 },
      { users: [{ ...ann, groups: [] }], groups: [{ name: 'ann', gid: 1001 }] },
    ],
    [
      'memberships of system groups that are named',
      { groups: ['video'] },
      {
        users: [
          { ...ann, groups: ['video', 'students'] },
          { ...bob, groups: ['video', 'students'] },
        ],
      },
    ],
    ['passwords if asked for, of who is not locked', { passwords: true }, { users: [{ ...ann, password: hash }, bob] }],
    ['nobody never', { first: 60_000, last: 2 ** 31 - 1 }, { users: [] }],
  ])('%s', (_, terms, expected) => {
    expect(serverAccounts({ ...people, ...terms }, texts)).toMatchObject(expected);
  });

  it.each([
    ['Ann:x:1003:1001::/home/a:/bin/sh', 'Ann (uid 1003) is left out: its name is not valid on nodes'],
    ['ann:x:1003:1001::/home/a:/bin/sh', 'ann (uid 1003) is left out: another account has its name or number'],
    ['eve:x:1001:1001::/home/a:/bin/sh', 'eve (uid 1001) is left out: another account has its name or number'],
    ['eve:x:1003:0::/home/a:/bin/sh', 'its group 0 is not a user group'],
    ['eve:x:1003:1003::/home/../etc:/bin/sh', 'its home /home/../etc is not a plain path'],
    ['eve:x:1003:1003::/home/a b:/bin/sh', 'its home /home/a b is not a plain path'],
    ['eve:x:1003:1003::/home/eve:sh"', 'its shell sh\\" is not a plain path'],
  ])('%s is left out with a warning', (line, message) => {
    const found = serverAccounts(people, { ...texts, passwd: `${passwd}${line}\n` });
    expect(found.users).toEqual([ann, bob]);
    expect(found.warnings).toEqual([expect.stringContaining(message)]);
  });

  it.each([['ann:abJnggxhB/yWI:19000:0:99999:7:::', 'its hash type is obsolete']])(
    '%s yields a warning and no password',
    (line, message) => {
      const found = serverAccounts({ ...people, passwords: true }, { ...texts, shadow: `${line}\n` });
      expect(found.users[0]?.password).toBeUndefined();
      expect(found.warnings).toEqual([expect.stringContaining(message)]);
    },
  );

  it.each<readonly [string, object]>([
    [`ann:!${hash}:19000:0:99999:7:::`, { locked: true }],
    [`ann:${hash}:19000:0:99999:7::1:`, { locked: true }],
    [`ann:${hash}:19000:0:99999:7::soon:`, { locked: true }],
    [`ann:${hash}:100:0:90:7:30::`, { locked: true }],
    [`ann:${hash}:100:0:90:7::-1:`, { password: hash }],
    [`ann:${hash}:19000:0:99999:7::47482:`, { password: hash, expires: '2100-01-01' }],
    ...['!', '!!', '*', '!*', ''].map((none) => [`ann:${none}:19000:0:99999:7:::`, {}] as const),
  ])('%s gives %j', (line, expected) => {
    expect(serverAccounts({ ...people, passwords: true }, { ...texts, shadow: `${line}\n` }).users[0]).toEqual({
      ...ann,
      ...expected,
    });
  });

  it('have only names, ids and paths valid in farm.yaml, whatever the files contain', async () => {
    const field = fc.oneof(
      fc.constantFrom('ann', 'x', '1000', '1001', '2000', '/home/a', '/bin/sh', '', '-1', '1e3'),
      fc.string({ maxLength: 8 }),
    );
    const file = fc
      .array(fc.array(field, { minLength: 1, maxLength: 9 }).map((parts) => parts.join(':')))
      .map((lines) => lines.join('\n'));
    await fc.assert(
      fc.property(file, file, file, (...[passwdText, groupText, shadowText]) => {
        const { users, groups } = serverAccounts(
          { ...people, passwords: true },
          { passwd: passwdText, group: groupText, shadow: shadowText },
        );
        for (const { name, uid, home, shell } of users) {
          expect(uid).toBeGreaterThanOrEqual(1000);
          expect(`${name}${home}${shell}`).toMatch(/^[\w.@+/-]+$/);
        }
        for (const key of ['name', 'uid'] as const)
          expect(new Set(users.map((user) => user[key])).size).toBe(users.length);
        for (const key of ['name', 'gid'] as const)
          expect(new Set(groups.map((one) => one[key])).size).toBe(groups.length);
      }),
      { numRuns: 200 },
    );
  });
});

describe('users_from_server in farm.yaml', () => {
  it('is an id range, with or without options', () => {
    expect(farm('').usersFromServer).toBeUndefined();
    expect(farm('users_from_server: 1000-59999').usersFromServer).toEqual(people);
    expect(
      farm('users_from_server: { uids: 2000-2999, passwords: true, groups: [video], except: [admin] }').usersFromServer,
    ).toEqual({
      first: 2000,
      last: 2999,
      passwords: true,
      groups: ['video'],
      except: ['admin'],
    });
  });

  it.each([
    ['users_from_server: true', 'expected numbers of users such as 1000-59999'],
    ['users_from_server: 0-59999', 'not below 1000'],
    ['users_from_server: 2000-1000', 'the lower first'],
    ['users_from_server: 1000', 'expected numbers of users'],
    ['users_from_server: { uid: 1000-2000 }', '(did you mean uids?)'],
  ])('%s is refused', (text, message) => {
    expect(() => farm(text)).toThrow(message);
  });

  it.each([
    ['users: { ann: { uid: 1500 } }', 'user ann (uid 1001) of this server, and user ann (uid 1500) of farm.yaml'],
    ['users: { carl: { uid: 1002 } }', 'user bob (uid 1002) of this server, and user carl (uid 1002) of farm.yaml'],
    [
      'groups: { students: { gid: 2001 } }',
      'group students (gid 2000) of this server, and group students (gid 2001) of farm.yaml',
    ],
    [
      'groups: { staff: { gid: 1001 } }',
      'group ann (gid 1001) of this server, and group staff (gid 1001) of farm.yaml',
    ],
  ])('%s conflicts with the server', (text, message) => {
    let error: unknown;
    try {
      withServerAccounts(farm(`${text}\nusers_from_server: 1000-59999`), serverAccounts(people, texts));
    } catch (thrown) {
      error = thrown;
    }
    expect(error).toBeInstanceOf(FarmError);
    expect(error).toMatchObject({
      code: 'users.conflict',
      message: expect.stringContaining(message),
      hint: expect.stringContaining('`except`'),
    });
  });

  it('coexists with farm.yaml users, who may be in a group defined by both', () => {
    const merged = withServerAccounts(
      farm('users: { zoe: { uid: 1500, groups: [students] } }\ngroups: { students: { gid: 2000 } }'),
      serverAccounts(people, texts),
    );
    expect(merged.users.map(({ name }) => name)).toEqual(['ann', 'bob', 'zoe']);
    expect(merged.groups).toEqual([
      { name: 'ann', gid: 1001 },
      { name: 'zoe', gid: 1500 },
      { name: 'students', gid: 2000 },
    ]);
  });
});

describe("the server's account files", () => {
  const directory = mkdtempSync(join(tmpdir(), 'farm-server-accounts-'));
  afterEach(() => rmSync(directory, { recursive: true, force: true }));

  it('are rendered for nodes, again after each change', async () => {
    const etc = join(directory, 'etc');
    for (const made of [etc, join(directory, 'state'), join(directory, 'images')]) mkdirSync(made, { recursive: true });
    writeFileSync(join(directory, 'state/key'), 'ab'.repeat(32));
    writeFileSync(
      join(directory, 'farm.yaml'),
      `${head}users_from_server: { uids: 1000-59999, passwords: true, groups: [video] }\n`,
    );
    for (const [name, text] of Object.entries(texts)) writeFileSync(join(etc, name), text);
    const events: string[] = [];
    const live = new LiveFarm({
      directory,
      builtinOverlays,
      programFiles: [],
      log: (_, event) => events.push(event),
      accounts: etc,
    });
    const records = (): string =>
      live.published.overlay
        .filter(({ path }) => path.startsWith('etc/userdb/'))
        .map(({ path, mode, body }) => {
          const text =
            body.kind === 'bytes'
              ? `${mode.toString(8)} ${body.bytes.toString()}`
              : body.kind === 'symlink'
                ? `-> ${body.target}\n`
                : '';
          return `${path.slice('etc/userdb/'.length)} ${text.trimEnd()}\n`;
        })
        .sort()
        .join('');
    await expect(records()).toMatchFileSnapshot('../../golden/server-accounts.txt');
    try {
      live.watch();
      const published = new Promise<void>((resolve) => live.onPublish(() => resolve()));
      writeFileSync(join(etc, 'passwd+'), `${passwd}carl:x:1003:1003:Carl:/home/carl:/bin/bash\n`);
      renameSync(join(etc, 'passwd+'), join(etc, 'passwd')); // as useradd(8) does
      await published;
      expect(records()).toContain('carl.user 644 { "userName": "carl", "uid": 1003, "gid": 1003, "realName": "Carl"');
      expect(live.published.farm.users.map(({ name }) => name)).toEqual(['ann', 'bob', 'carl']);
    } finally {
      live.close();
    }
    expect(events).toEqual(['config.loaded']);
  });

  it('are locked even without `passwords`, with a warning if the lock state is unknown', () => {
    mkdirSync(directory, { recursive: true });
    for (const [name, text] of Object.entries(texts)) writeFileSync(join(directory, name), text);
    const read = () => readServerAccounts(farm('users_from_server: 1000-59999'), directory);
    expect(read()).toMatchObject({ users: [ann, bob], warnings: [] });
    rmSync(join(directory, 'shadow'));
    expect(read()?.warnings).toEqual([expect.stringContaining('stay open to ssh keys')]);
  });

  it('cause an error if unreadable, with a hint about passwords', () => {
    mkdirSync(directory, { recursive: true });
    for (const name of ['passwd', 'group'] as const) writeFileSync(join(directory, name), texts[name]);
    expect(withAccounts(farm('users_from_server: 1000-59999'), directory).users.map(({ name }) => name)).toEqual([
      'ann',
      'bob',
    ]);
    expect(() => withAccounts(farm('users_from_server: { uids: 1000-59999, passwords: true }'), directory)).toThrow(
      expect.objectContaining({ code: 'users.unreadable', hint: expect.stringContaining('group shadow') }),
    );
  });
});
