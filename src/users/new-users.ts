// Checks new users against each other and the existing accounts, and gives them their uids. Pure.
import { FarmError } from '../base/errors.ts';
import type { UserEntry } from '../config/edit/users-text.ts';
import { clashFinder } from './account-clashes.ts';
import type { Person, UserProblem } from './person.ts';
import { mainGroup, nextUid, type TakenAccounts } from './taken-accounts.ts';
import { validateUser } from './validate-user.ts';

/** The most problems that an error lists. A list with more is nearly always the wrong file. */
const maxProblemsShown = 1000;

/** Throws `users.invalid` with one line per problem. `moreProblems` checks what a feature has added to a person. */
export function requireValidUsers(
  people: readonly Person[],
  taken: TakenAccounts,
  moreProblems: (person: Person) => readonly UserProblem[] = () => [],
): void {
  const clashesOf = clashFinder(taken);
  const lines = people.flatMap((person) =>
    [...validateUser(person, taken), ...moreProblems(person), ...clashesOf(person)].map((problem) =>
      formatProblem(person, problem),
    ),
  );
  if (lines.length === 0) return;
  const { compare } = new Intl.Collator('en', { numeric: true });
  const shown = lines.slice(0, maxProblemsShown).sort(compare);
  const rest = lines.length > shown.length ? [`and ${lines.length - shown.length} more`] : [];
  throw new FarmError('users.invalid', [...shown, ...rest].join('\n'), 'nobody was added');
}

function formatProblem({ place, login, fullName }: Person, { message, hint }: UserProblem): string {
  const parts = [place, (login ?? fullName)?.slice(0, 60), `${message}; ${hint}`];
  return parts
    .filter((part) => part !== undefined && part !== '')
    .join(': ')
    .replace(/[\p{Cc}\p{Cf}]/gu, '?');
}

/** Returns a function that makes the entry of one of `people`. Whoever has no uid gets the next that is free. */
export function entryMaker(
  people: readonly Person[],
  taken: TakenAccounts,
): (person: Person, login: string) => UserEntry {
  const ids = new Set([...taken.groups.map(({ gid }) => gid), ...taken.given.keys(), ...taken.left.values()]);
  let highest = people.reduce((most, { uid }) => Math.max(most, Number(uid ?? 0)), taken.highest);
  return (person, name) => {
    const { fullName, home, shell, groups = [], sshKeys = [] } = person;
    if (person.uid === undefined) highest = nextUid(highest, ids, taken.serverRange);
    return {
      name,
      uid: Number(person.uid ?? highest),
      group: mainGroup(person, taken),
      groups: [...new Set(groups)],
      fullName,
      sshKeys,
      home: home === `/home/${name}` ? undefined : home,
      shell: shell === '/bin/bash' ? undefined : shell,
      ...person.status,
    };
  };
}
