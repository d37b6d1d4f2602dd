// Runs farm user import with class lists, passwd files and LDIF.

import { describe, expect, it } from 'vitest';
import { account, config, file, logins, opens, start, useFarm, user } from '../../cli/users/user-farm.ts';
import { hashPassword } from '../../support/crypt.ts';

const hash = hashPassword('kept');

useFarm();

describe('farm user import', () => {
  const excel = Buffer.from(
    'Klasse 7a\r\n\r\nName;Vorname;Namenstag\r\nMüller;Anna;1.2.\r\n;;\r\nMüller;Arne;3.4.\r\nExample;Ann;\r\n',
  );

  it('creates logins from a class list, and prints only slips with valid passwords', async () => {
    const { stdout, stderr, status } = await user('import', file('7a.csv', excel));
    expect(logins().slice(2)).toEqual(['amueller 1003 Anna Müller', 'amueller2 1004 Arne Müller']);
    const slips = [...stdout.matchAll(/login: +(\S+)\n {2}password: +(\S+)/g)];
    expect(slips.map(([, name = '', password]) => opens(name, password))).toEqual([true, true]);
    expect(stdout).toMatch(/^[- ]+\n\n {2}Anna Müller\n[\s\S]*-\n$/);
    expect(stderr).toContain('not imported: column Namenstag\nthese users exist already, and are unchanged: ann\n');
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
      '--encoding=windows-1252',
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
