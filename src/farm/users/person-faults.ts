// Checks the values of one person by the rules of farm.yaml, and says what to write instead. Pure.
import { nearest } from '../../base/complaints.ts';
import { accountNameSchema, pathSchema, userShape } from '../config/accounts.ts';
import { publicKeyFault } from '../config/ssh-keys.ts';
import { loginStem } from './login-names.ts';
import { passwordFault } from './passwords.ts';
import type { Fault, Person } from './person.ts';
import type { TakenAccounts } from './taken-accounts.ts';

export function personFaults(person: Person, taken: Pick<TakenAccounts, 'groups' | 'imageGroups'>): readonly Fault[] {
  const { uid, home, shell, groups = [], sshKeys = [], secret } = person;
  const faults = [...(person.faults ?? []), ...nameFaults(person)];
  const fault = (says: string, remedy: string): void => void faults.push({ says, remedy });
  if (uid !== undefined && !(/^\d{1,10}$/.test(uid) && userShape.shape.uid.safeParse(Number(uid)).success)) {
    fault(`"${uid}" is no uid of a person`, 'write a number from 1000 to 60000, or above 65535');
  }
  for (const [what, path] of Object.entries({ home, shell })) {
    if (path !== undefined && !pathSchema.safeParse(path).success)
      fault(`the ${what} ${path} is no plain path`, 'write it from /, in letters, digits and . _ @ + -');
  }
  for (const group of groups) faults.push(...groupFaults(group, taken));
  for (const key of sshKeys) {
    const wanted = publicKeyFault(key);
    if (wanted !== undefined) fault('an ssh key cannot be used', `write ${wanted}`);
  }
  const wrong = secret?.kind === 'plain' ? passwordFault(secret.text) : undefined;
  if (wrong !== undefined) fault(wrong, 'choose another');
  return faults;
}

function nameFaults({ login, fullName, parts }: Person): readonly Fault[] {
  const faults: Fault[] = [];
  const fault = (says: string, remedy: string): void => void faults.push({ says, remedy });
  if (login === undefined && parts !== undefined && loginStem(parts) === undefined) {
    if (fullName === undefined) fault('there is no name', 'write one, or remove the line');
    else fault('no login can be made of this name', 'give one in Latin letters, in a column login');
  }
  if (login !== undefined && !(/^[a-z]/.test(login) && accountNameSchema.safeParse(login).success)) {
    fault(`"${login}" is no login`, 'write small letters, digits, dots, - and _, at most 31, a letter first');
  }
  if (!userShape.shape.full_name.safeParse(fullName).success) {
    fault('the full name cannot be used', 'write it without colons, double quotes and backslashes, in at most 128 characters');
  }
  return faults;
}

function groupFaults(group: string, { groups, imageGroups }: Pick<TakenAccounts, 'groups' | 'imageGroups'>): readonly Fault[] {
  if (!accountNameSchema.safeParse(group).success)
    return [{ says: `"${group}" is no group's name`, remedy: 'write small letters, digits, dots, - and _, a letter first' }];
  if (imageGroups === undefined || imageGroups.has(group) || groups.some(({ name }) => name === group)) return [];
  const says = `neither farm.yaml nor the image has a group ${group}${nearest(group, [...groups.map(({ name }) => name), ...imageGroups])}`;
  return [{ says, remedy: `write it into farm.yaml first: groups: { ${group}: { gid: NUMBER } }` }];
}
