// Prints users: as a table, as JSON, and as slips with the passwords that were made for them.
import { statSync } from 'node:fs';
import { join } from 'node:path';
import type { UserAccount } from '../../farm/config/accounts.ts';
import { configFile } from '../../farm/config/directory.ts';
import type { Farm } from '../../farm/config/farm.ts';
import { unsharedProfiles } from '../../farm/users/home-findings.ts';
import { printable, table } from '../text.ts';

export const jsonOption = ['--json', 'for programs'] as const;

/** Returns a user for `--json`, without the hash. `made` is a password that was made just now. */
export function userJson({ name, uid, gid, fullName, home, shell, groups, password, locked, expires }: UserAccount, made?: string): object {
  return { name, uid, gid, fullName, home, shell, groups, locked, expires, hasPassword: password !== undefined, password: made };
}

export function printJson(value: unknown): void {
  console.log(JSON.stringify(value, undefined, 2));
}

export function usersNamed({ users }: Pick<Farm, 'users'>, names: readonly string[]): readonly UserAccount[] {
  const byName = new Map(users.map((user) => [user.name, user]));
  return [...new Set(names)].flatMap((name) => byName.get(name) ?? []);
}

export function userLines(users: readonly UserAccount[]): string {
  return table(users.map(({ name, uid, fullName = '' }) => [name, `uid ${uid}`, printable(fullName)]));
}

const cut = `${'- '.repeat(20).trimEnd()}\n`;

/** Prints a slip for each user of `made`, between lines to cut along. Standard output has nothing else then, so that it can go to a printer. */
export function printSlips(farm: Farm, made: ReadonlyMap<string, string>): void {
  if (made.size === 0) return;
  const slips = usersNamed(farm, [...made.keys()]).map(
    ({ name, fullName = name }) => `\n  ${printable(fullName)}\n  login:     ${name}\n  password:  ${made.get(name)}\n\n`,
  );
  process.stdout.write(`${cut}${slips.join(cut)}${cut}`);
  tell('passwords are shown only this once; for a lost one: farm user passwd NAME');
}

/** Writes a remark to standard error. */
export function tell(text: string): void {
  process.stderr.write(`${printable(text)}\n`);
}

/** Says what is left to do when a farm has got its first users or its first passwords. */
export function tellNextSteps(farm: Farm, changed: readonly UserAccount[]): void {
  const path = join(farm.directory, configFile);
  const hashed = (users: readonly UserAccount[]): number => users.filter(({ password }) => password !== undefined).length;
  if (hashed(changed) > 0 && hashed(changed) === hashed(farm.users) && (statSync(path).mode & 0o004) !== 0) {
    tell(`everybody on this server can read the hashes of the passwords: chmod o-r ${path}`);
  }
  if (changed.length < farm.users.length) return;
  for (const profile of unsharedProfiles(farm)) tell(`for the same files on every node, write \`shared: [/home]\` in profile ${profile} of farm.yaml`);
}
