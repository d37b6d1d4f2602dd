// Checks what the history of accounts remembers when farm.yaml forgets it.
import { chmodSync, mkdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { loadFarm } from '../../src/config/config.ts';
import { followEdits } from '../../src/config/edit/history/follow-edits.ts';
import { serverAccounts, withServerAccounts } from '../../src/config/users/server-accounts.ts';
import { changePasswords } from '../../src/users/change-passwords.ts';
import { historyFindings } from '../../src/users/history-findings.ts';
import { account, config, configure, directory, file, start, useFarm, user } from '../cli/users/user-farm.ts';

useFarm();

const oldHash = '$6$old$abcdefgh';
const newHash = '$6$new$abcdefgh';
const adminHash = '$6$admin$abcdefgh';
const change = () => changePasswords({ directory, changes: [{ user: 'bob', oldHash, newHash }] });

/** Saves farm.yaml as an editor does, and reads it as the server does. */
function save(text: string) {
  configure(text);
  const { farm, warnings } = followEdits(loadFarm(directory), true);
  return { password: farm.users.find(({ name }) => name === 'bob')?.password, warnings };
}

it('a changed password survives an older farm.yaml, whose other edits count', async () => {
  await change();
  expect(save(`${start}# edited\n`)).toEqual({ password: newHash, warnings: [expect.stringContaining('of bob')] });
  expect(config()).toBe(`${start.replace(oldHash, () => newHash)}# edited\n`);
});

it("the administrator's new value takes effect, and survives too", async () => {
  await change();
  expect(save(start.replace(oldHash, () => adminHash))).toEqual({ password: adminHash, warnings: [] });
  expect(save(start).password).toBe(adminHash);
  await user('passwd', 'bob', '--no-password');
  expect(save(start).password).toBeUndefined();
});

it('a password that could not be written does not come into force', async () => {
  mkdirSync(join(directory, 'farm.yaml.new'));
  await expect(change()).rejects.toThrow('farm.yaml.new');
  expect(save(start).password).toBe(oldHash);
});

it('a uid goes back only to its user', async () => {
  await user('remove', 'bob');
  expect((await user('add', 'cy', '--no-password', '--uid', '1002')).stderr).toContain('belonged to bob');
  await user('add', 'cy', '--no-password');
  await user('add', 'bob', '--no-password', '--uid', '1002');
  expect([account('cy')?.uid, account('bob')?.uid]).toEqual([1003, 1002]);
});

const withUser = (entry: string): string => start.replace('  bob:', `  ${entry}\n  bob:`);

/** Saves farm.yaml, and returns the accounts that nodes get, with their groups. */
function served(text: string, server = { passwd: '', group: '' }): readonly string[] {
  configure(text);
  const written = loadFarm(directory);
  const found = written.usersFromServer && serverAccounts(written.usersFromServer, { ...server, shadow: '' });
  const { farm } = followEdits(found === undefined ? written : withServerAccounts(written, found), true);
  return farm.users.map(({ name, groups }) => [name, ...groups].join('+'));
}

it('the server remembers uids that were written by hand, and nodes do not get one that is given again', async () => {
  save(withUser('cy: { uid: 1003 }'));
  expect(served(withUser('ed: { uid: 1003 }'))).toEqual(['ann', 'bob']);
  save(start);
  expect(served(withUser('ed: { uid: 1003 }'))).toEqual(['ann', 'bob']);
  expect((await user('add', 'di', '--no-password')).stdout).toContain('uid 1004');
  expect(served(config())).toEqual(['ann', 'bob', 'di']);
  expect(historyFindings(loadFarm(directory))).toMatchObject([{ message: expect.stringContaining('belonged to cy') }]);
  expect((await user('inherit', 'eddy')).stderr).toContain('no user or group eddy');
  expect((await user('inherit', 'ed')).stdout).toBe('ed: gets the files of cy\n');
  expect(served(config())).toEqual(['ann', 'bob', 'ed', 'di']);
});

it('a user who keeps her home may change her login', () => {
  save(withUser('cy: { uid: 1003 }'));
  expect(served(withUser('cyra: { uid: 1003, home: /home/cy }'))).toContain('cyra');
  expect(served(withUser('cyra: { uid: 1003 }'))).toContain('cyra');
});

it("a new user does not get a former user's home on the nodes' own roots", async () => {
  const unshared = (text: string): string => text.replace('shared: [/home]', 'shared: []');
  save(unshared(start));
  await user('remove', 'bob');
  expect((await user('add', 'bob', '--no-password')).stderr).toContain('home directory belonged to uid 1002');
  expect(served(config())).toEqual(['ann']);
  // The shared /home has no such directory.
  expect(served(start.replace('1002', '1003'))).toEqual(['ann', 'bob']);
});

it("a gid goes only to its group, which may be renamed, and not to a user's own", () => {
  const withGroup = (name: string, gid: number, entry: string): string =>
    withUser(entry).replace('staff: { gid: 2000 }', `${name}: { gid: ${gid} }`);
  save(withGroup('staff', 2000, 'cy: { uid: 1003, groups: [staff] }'));
  expect(served(withGroup('crew', 2000, 'cy: { uid: 1003, groups: [crew] }'))).toContain('cy+crew');
  expect(served(withGroup('pupils', 2000, 'di: { uid: 1004, groups: [pupils] }'))).toEqual(['ann', 'bob', 'di']);
  expect(served(withGroup('pupils', 1003, 'di: { uid: 1004, group: pupils }'))).toEqual(['ann', 'bob']);
  expect(served(withGroup('pupils', 2001, 'ed: { uid: 2000 }'))).toEqual(['ann', 'bob']);
  expect(served(withGroup('staff', 2000, 'di: { uid: 1004, groups: [staff] }'))).toContain('di+staff');
});

it('nodes do not get an account to which useradd has given the uid of a deleted one', () => {
  const text = `${start}users_from_server: 3000-3999\n`;
  const server = (name: string) => ({ passwd: `${name}:x:3000:3000::/home/${name}:`, group: `${name}:x:3000:` });
  expect(served(text, server('cy'))).toEqual(['ann', 'bob', 'cy']);
  expect(served(text, server('di'))).toEqual(['ann', 'bob']);
});

it("hashes are hidden from the server's other users", () => {
  const path = join(directory, 'farm.yaml');
  chmodSync(path, 0o644);
  expect(historyFindings(loadFarm(directory))).toHaveLength(1);
  save(start);
  expect([statSync(path).mode & 0o777, historyFindings(loadFarm(directory))]).toEqual([0o640, []]);
});

it('a damaged history stops commands, but not the server', async () => {
  save(start);
  file('state/accounts/ids.json', '{');
  expect(save(start).warnings).toEqual([expect.stringContaining('ids.json is damaged')]);
  expect((await user('add', 'cy', '--no-password')).stderr).toContain('ids.json is damaged');
});
