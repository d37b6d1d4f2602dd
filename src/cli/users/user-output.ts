// Prints users as a table, as JSON or as password slips.

import { join } from 'node:path';
import type { Translated } from '../../base/language.ts';
import { printable } from '../../base/printable.ts';
import { configFile } from '../../config/directory.ts';
import { exposesHashes } from '../../config/edit/history/exposed-hashes.ts';
import type { Farm } from '../../config/farm.ts';
import type { UserDescription } from '../../config/feature-settings.ts';
import { featureSettings } from '../../config/features.ts';
import type { UserAccount } from '../../config/users/accounts.ts';
import { farmLanguage } from '../../overlays/image-language.ts';
import { countOf } from '../../users/count.ts';
import { unsharedProfiles } from '../../users/home-findings.ts';
import { table } from '../text.ts';

export const jsonOption = ['--json', 'output as JSON'] as const;

function descriptions(user: UserAccount): readonly UserDescription[] {
  return featureSettings().flatMap((feature) => feature.describeUser?.(user) ?? []);
}

/** Returns a user for `--json`, without the hash but with a newly generated password. */
export function userJson(user: UserAccount, generated?: string): object {
  const { name, uid, gid, fullName, home, shell, groups, password, mustChangePassword, locked, expires } = user;
  return {
    name,
    uid,
    gid,
    fullName,
    home,
    shell,
    groups,
    locked,
    expires,
    ...Object.assign({}, ...descriptions(user).map(({ json }) => json)),
    hasPassword: password !== undefined,
    mustChangePassword,
    password: generated,
  };
}

function labelsOf(user: UserAccount): readonly string[] {
  return descriptions(user).flatMap(({ label }) => label ?? []);
}

export function usersNamed({ users }: Pick<Farm, 'users'>, names: readonly string[]): readonly UserAccount[] {
  const byName = new Map(users.map((user) => [user.name, user]));
  return [...new Set(names)].flatMap((name) => byName.get(name) ?? []);
}

export function userLines(users: readonly UserAccount[]): string {
  return table(
    users.map((user) => [user.name, `uid ${user.uid}`, user.fullName ?? '', labelsOf(user).join(', ')].map(printable)),
  );
}

let unprintedLogins: readonly string[] = [];

/** Makes a closed pipe or a full disk an error, because the output has the only copy of these users' passwords. */
export function failIfUnprinted(logins: readonly string[]): void {
  unprintedLogins = logins;
  process.stdout.off('error', exitUnprinted);
  if (logins.length > 0) process.stdout.prependListener('error', exitUnprinted);
}

function exitUnprinted({ message }: Error): void {
  printNotice(`farm: the passwords are set, but could not be printed: ${message}`);
  printNotice(`make new slips with: farm user passwd --make-password ${unprintedLogins.join(' ')}`);
  process.exit(2);
}

const cutLine = `${'- '.repeat(20).trimEnd()}\n`;

/** The words before the login and the password, with the spaces that align them. */
const slipLabels: Translated<readonly [string, string]> = {
  en: ['login:     ', 'password:  '],
  de: ['Benutzername:  ', 'Passwort:      '],
  fr: ['Identifiant :   ', 'Mot de passe :  '],
  es: ['Usuario:     ', 'Contraseña:  '],
  it: ['Nome utente:  ', 'Password:     '],
};

/** Prints a cut-out slip per generated password. Nothing else goes to stdout, so it can be piped to a printer. */
export function printSlips(farm: Farm, generated: ReadonlyMap<string, string>): void {
  if (generated.size === 0) return;
  const titleOf = (user: UserAccount): string => [user.fullName ?? user.name, ...labelsOf(user)].join(', ');
  const titleCounts = countOf(farm.users.map(titleOf));
  const [login, password] = slipLabels[farmLanguage(farm)];
  const slips = usersNamed(farm, [...generated.keys()]).map((user) => {
    const title = titleOf(user);
    // Namesakes must each get their own slip.
    const more = titleCounts.get(title) === 1 ? [] : descriptions(user).flatMap(({ distinction }) => distinction ?? []);
    const heading = printable([title, ...more].join(', '));
    return `\n  ${heading}\n  ${login}${user.name}\n  ${password}${generated.get(user.name)}\n\n`;
  });
  process.stdout.write(`${cutLine}${slips.join(cutLine)}${cutLine}`);
  printNotice('passwords are shown only this once; for a lost one: farm user passwd --make-password LOGIN');
}

export function printNotice(text: string): void {
  process.stderr.write(`${printable(text)}\n`);
}

/** Prints setup hints after a farm's first users or passwords are added. */
export function printNextSteps(farm: Farm, changed: readonly UserAccount[]): void {
  const path = join(farm.directory, configFile);
  const hashed = (users: readonly UserAccount[]): number =>
    users.filter(({ password }) => password !== undefined).length;
  if (hashed(changed) > 0 && hashed(changed) === hashed(farm.users) && exposesHashes(farm)) {
    printNotice(`everybody on this server can read the hashes of the passwords: chmod o-r ${path}`);
  }
  if (changed.length < farm.users.length) return;
  for (const profile of unsharedProfiles(farm))
    printNotice(`for the same files on every node, write \`shared: [/home]\` in profile ${profile} of farm.yaml`);
}
