// Runs farm user on a farm.yaml with comments, with class lists, passwd files and LDIF.
import { chownSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { userCommand } from '../../../src/cli/users/user.ts';
import { loadFarm } from '../../../src/farm/config/config.ts';
import { hashPassword } from '../../../src/farm/users/passwords.ts';
import { crypt } from '../../support/crypt.ts';
import { makeImage } from '../../support/made-image.ts';
import { type CommandResult, runCommand } from '../../support/run-command.ts';

const head = `# The room
name: lab
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
profiles: { default: { shared: [/home] } }
groups: { staff: { gid: 2000 } }
`;
const start = `${head}users:
  # Teachers
  ann: { uid: 1001, full_name: Ann Example } # room 2
  bob:
    uid: 1002 # since May
    password: "$6$old$abcdefgh" # ask Ann
# The machines
nodes: {}
`;
const hash = hashPassword('kept');

let directory = '';
const config = (): string => readFileSync(join(directory, 'farm.yaml'), 'utf8');
const configure = (text: string): void => writeFileSync(join(directory, 'farm.yaml'), text, { mode: 0o600 });
const user = (...words: readonly string[]): Promise<CommandResult> =>
  runCommand(userCommand(), directory, ['user', ...words]);
const account = (name: string) => loadFarm(directory).users.find((each) => each.name === name);
const logins = (): readonly string[] =>
  loadFarm(directory).users.map(({ name, uid, fullName }) => `${name} ${uid} ${fullName}`);
const opens = (name: string, password = ''): boolean =>
  crypt(password, account(name)?.password ?? '*') === account(name)?.password;

function file(name: string, content: string | Buffer): string {
  writeFileSync(join(directory, name), content);
  return join(directory, name);
}

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'farm-user-'));
  configure(start);
});
afterEach(() => rmSync(directory, { recursive: true }));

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
      `shared/home/eold is there, with the files of uid ${uid}`,
    );
    await user('import', file('class.csv', 'Name\nEve Old\n'), '--no-password');
    expect(account('eold2')).toBeDefined();
    expect(account('eold2')?.uid).not.toBe(uid);
  });
});

describe('farm user import', () => {
  const excel = Buffer.from(
    'Klasse 7a\r\n\r\nName;Vorname;Namenstag\r\nMüller;Anna;1.2.\r\n;;\r\nMüller;Arne;3.4.\r\nExample;Ann;\r\n',
    'latin1',
  );

  it('creates logins from a class list, and prints only slips with valid passwords', async () => {
    const { stdout, stderr, status } = await user('import', file('7a.csv', excel));
    expect(logins().slice(2)).toEqual(['amueller 1003 Anna Müller', 'amueller2 1004 Arne Müller']);
    const slips = [...stdout.matchAll(/login: +(\S+)\n {2}password: +(\S+)/g)];
    expect(slips.map(([, name = '', password]) => opens(name, password))).toEqual([true, true]);
    expect(stdout).toMatch(/^[- ]+\n\n {2}Anna Müller\n[\s\S]*-\n$/);
    expect(stderr).toContain('not imported: column Namenstag\nusers already, and unchanged: ann\n');
    expect(status).toBe(0);
  });

  it('changes nothing the second time', async () => {
    await user('import', file('7a.csv', excel));
    const before = config();
    expect(await user('import', file('7a.csv', excel))).toMatchObject({ status: 0, stdout: '' });
    expect(config()).toBe(before);
  });

  it.each([
    ['one column with commas', 'Name\nZoë, Eva\n'],
    ['no heading', 'Eva Zoë\n'],
    ['no heading, and quotes', '"Zoë, Eva"\n'],
    ['a line for Excel', 'sep=,\nFirst Name,Last Name\nEva,Zoë\n'],
    ['UTF-16 with tabs', Buffer.from('\ufeffNom\tPrénom\r\nZoë\tEva\r\n', 'utf16le')],
  ])('reads %s', async (_, content) => {
    await user('import', file('class.csv', content), '--no-password');
    expect(logins().slice(2)).toEqual(['ezoe 1003 Eva Zoë']);
  });

  it('uses the logins, uids and passwords in the list, and reserves those logins', async () => {
    const { stdout } = await user(
      'import',
      file('class.csv', 'name,login,uid,password\nEva Zoe,,,one\nEd Zed,EZoe,1100,two\n'),
    );
    expect(stdout).toBe('ezoe2  uid 1101  Eva Zoe\nezoe   uid 1100  Ed Zed\n');
    expect([opens('ezoe2', 'one'), opens('ezoe', 'two')]).toEqual([true, true]);
  });

  it('reports all errors with file, line and hint, and adds no user', async () => {
    const list = 'name,login,uid\nEva Zoe,eva,\nEd Zed,eva,\n?,,x\nZoe, Eva,,,1\nAnn Other,ann,\n';
    const { stderr, status } = await user('import', file('class.csv', list));
    expect(stderr).toMatch(/^farm: class.csv:3: eva: the login belongs to class.csv:2; choose another\n/);
    for (const part of [
      ':4: ?: the name has no letters',
      ':4: ?: "x" is not a valid user uid',
      ':5: eva: the line has more cells',
      ':6: ann: the login belongs to the user',
    ]) {
      expect(stderr).toContain(`class.csv${part}`);
    }
    expect([status, config()]).toEqual([2, start]);
  });

  it.each([
    ['Eva,Zoe\n', 'class.csv:1: no heading says'],
    ['Name\n', 'no person was found'],
    ['PK\x03\x04', 'save it as CSV'],
  ])('refuses %j', async (content, errorText) => {
    expect(await user('import', file('class.csv', content))).toMatchObject({
      status: 2,
      stderr: expect.stringContaining(errorText),
    });
  });

  it('preserves uids, homes and hashes from passwd and shadow, and leaves locked accounts without a password', async () => {
    const passwd = [
      'root:x:0:0::/root:/bin/sh',
      'eva:x:1100:2000:Eva Zoe,,,:/home/staff/eva:/bin/zsh',
      'old:x:1101:100::/home/old:/bin/bash',
    ];
    const more = ['des:x:1102:1102::/home/des:/bin/bash', 'temp:x:1103:1103::/home/temp:/bin/bash'];
    const shadow = [
      `eva:${hash}:1::::::`,
      `old:!${hash}:1::::::`,
      'des:abJnggxhB/yWI:1::::::',
      `temp:${hash}:1:::::20000:`,
    ];
    const { stdout } = await user(
      'import',
      file('passwd', [...passwd, ...more].join('\n')),
      '--shadow',
      file('shadow', shadow.join('\n')),
      '--json',
    );
    expect(account('eva')).toMatchObject({
      uid: 1100,
      gid: 2000,
      fullName: 'Eva Zoe',
      home: '/home/staff/eva',
      shell: '/bin/zsh',
      password: hash,
    });
    expect(config()).toContain('  old: { uid: 1101, locked: true }\n');
    const { added, notes } = JSON.parse(stdout);
    expect([opens('des', added[2].password), account('temp')?.password]).toEqual([true, undefined]);
    expect(notes.join('\n')).toMatch(
      /system \(1\)\npasswd:4: des cannot keep.*\npasswd:3: old is locked.*\npasswd:5: temp is locked.*\ngid 100 /,
    );
  });

  it.each([
    ['pwdAccountLockedTime: 000001010000Z', true, undefined],
    ['nsAccountLock: TRUE', true, undefined],
    ['userAccountControl: 514', true, undefined],
    ['sambaAcctFlags: [DU ]', true, undefined],
    ['shadowExpire: 1', true, undefined],
    ['accountExpires: 132000000000000000', true, undefined],
    ['krbPrincipalExpiration: 20200101000000Z', true, undefined],
    [`userPassword: {CRYPT}!${hash}`, true, undefined],
    ['shadowExpire: 47482', undefined, '2100-01-01'],
    ['accountExpires: 157469184000000000', undefined, '2100-01-01'],
    ['accountExpires: 9223372036854775807\nshadowExpire: -1', undefined, undefined],
    ['userPassword: {CRYPT}!', undefined, undefined],
    ['userPassword: !plain', undefined, undefined],
  ])('detects disabled accounts, case %#', async (line, locked, expires) => {
    await user('import', file('people.ldif', `dn: uid=eva\nuid: eva\n${line}\n`));
    expect(account('eva')).toMatchObject({ name: 'eva' });
    expect([account('eva')?.locked, account('eva')?.expires]).toEqual([locked, expires]);
    if (locked === true) expect(account('eva')?.password).toBeUndefined();
  });

  it.each([
    ['suspended', 'True', 'False'],
    ['accountEnabled', 'FALSE', 'TRUE'],
    ['Status [READ ONLY]', 'Suspended', 'Active'],
    ['disabled', '1', ''],
    ['gesperrt', 'ja', 'nein'],
    ['userAccountControl', '514', '512'],
  ])('locks new and existing users according to column %s', async (heading, closed, open) => {
    const { stderr } = await user(
      'import',
      file('class.csv', `login,${heading}\nann,${closed}\nbob,${open}\neva,${closed}\nida,perhaps\n`),
    );
    expect(['ann', 'bob', 'eva', 'ida'].map((name) => account(name)?.locked)).toEqual([
      true,
      undefined,
      true,
      undefined,
    ]);
    expect(account('eva')?.password).toBeUndefined();
    expect(stderr).toContain(`ida has "perhaps" in column ${heading}, which is not understood`);
    expect(stderr).toContain('unchanged: bob\n');
    await user('import', file('class.csv', `login,${heading}\nann,${open}\n`));
    expect(config()).toContain('ann: { uid: 1001, full_name: Ann Example, locked: true } # room 2');
  });

  it("moves an existing account's expiry earlier, but never later", async () => {
    for (const day of [47_483, 47_482, 47_484])
      await user('import', file('people.ldif', `dn: uid=bob\nuid: bob\nshadowExpire: ${day}\n`));
    expect(account('bob')?.expires).toBe('2100-01-01');
  });

  it('locks a user now disabled in the list, and reports a locked user who gets a password', async () => {
    const { stderr } = await user(
      'import',
      file('people.ldif', 'dn: uid=bob\nuid: bob\nshadowExpire: 1\n\ndn: uid=eva\nuid: eva\nshadowExpire: 1\n'),
    );
    expect(stderr).toContain('bob is locked or has expired, and gets `locked: true`');
    expect(account('bob')?.locked).toBe(true);
    expect((await user('passwd', 'eva', '--make-password')).stderr).toContain('eva cannot log in until');
    expect((await user('list')).stdout).toMatch(/\neva +1003 +locked /);
  });

  it.each(['****', '••••••••', 'xxxxxx', '-', 'N/A', '<hidden>', '***REDACTED***', '#REF!', '{SSHA}abcdefgh'])(
    'generates a password instead of %s',
    async (field) => {
      const { added, notes } = JSON.parse(
        (await user('import', file('class.csv', `login,password\neva,${field}\n`), '--json')).stdout,
      );
      expect([opens('eva', field), opens('eva', added[0].password)]).toEqual([false, true]);
      expect(notes).toEqual([expect.stringContaining('class.csv:2: eva ')]);
    },
  );

  it('keeps a hash in the password column as a hash', async () => {
    await user('import', file('class.csv', `login,password\neva,${hash}\n`));
    expect(opens('eva', 'kept')).toBe(true);
  });

  it('decodes Windows-1252 letters that Latin-1 lacks', async () => {
    await user(
      'import',
      file('class.csv', Buffer.from('name\n\x8aimon \x8eabka\nNia O\x92Dell\x80\x9f\n', 'latin1')),
      '--no-password',
    );
    expect([account('szabka')?.fullName, logins().at(-1)]).toEqual([
      'Šimon Žabka',
      expect.stringContaining('Nia O’Dell€Ÿ'),
    ]);
  });

  it('accepts a login with a dot, as do passwd and remove', async () => {
    await user('import', file('class.csv', 'login\nida.brook\n'));
    const [{ password }] = JSON.parse((await user('passwd', 'ida.brook', '--make-password', '--json')).stdout);
    expect(opens('ida.brook', password)).toBe(true);
    await user('remove', 'ida.brook');
    expect(config()).toBe(start);
  });

  it('reads LDIF with folded lines and base64', async () => {
    const base64 = (text: string): string => Buffer.from(text).toString('base64');
    const secret = base64(`{CRYPT}${hash}`);
    const ldif = [
      'version: 1\n\n# groups\ndn: cn=staff,dc=school\nobjectClass: posixGroup\ngidNumber: 2000\n',
      `dn: uid=eva,dc=school\nuid: eva\ncn:: ${base64('Eva Zoë')}\nuidNumber: 1100\ngidNumber: 2000\nuserPassword:: ${secret.slice(0, 50)}\n ${secret.slice(50)}\n`,
      'dn: cn=Ed,dc=school\nobjectClass: inetOrgPerson\ngivenName: Ed\nsn: de Vries\njpegPhoto:< file:///ed.jpg\nuserPassword: {SSHA}abcdefgh\n',
    ];
    const { stdout, stderr } = await user('import', file('people.ldif', ldif.join('\n')));
    expect(logins().slice(2)).toEqual(['eva 1100 Eva Zoë', 'edevries 1101 Ed de Vries']);
    expect(account('eva')).toMatchObject({ gid: 2000, password: hash });
    expect(stdout.match(/login: +\S+/g)).toEqual(['login:     edevries']);
    expect(stderr).toContain('people.ldif:16: Ed de Vries cannot keep the password');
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
