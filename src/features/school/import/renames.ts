// Tells a new name from a mistyped or reused id, by what the list says about the user's classmates. Pure.
import type { UserAccount } from '../../../farm/config/users/accounts.ts';
import { groupBy } from '../../../farm/users/count.ts';
import type { Person } from '../../../farm/users/person.ts';
import { classKey, yearOf } from '../classes.ts';
import { idKey, yearsUp } from './same-person.ts';

/** Staff and others without a class count as one class. */
const keyOf = ({ school }: Pick<Person, 'school'>): string => classKey(school?.className ?? '');

/** Returns a test of whether a line stands where that of the user would. `known` has the certain matches. */
export function renameChecker(
  people: readonly Person[],
  users: readonly UserAccount[],
  known: ReadonlyMap<Person, UserAccount>,
): (person: Person, user: UserAccount) => boolean {
  const lineOf = new Map([...known].map(([person, user]) => [user, person]));
  const stored = groupBy(
    users.filter(({ hasLeft }) => !hasLeft),
    keyOf,
  );
  const listed = groupBy(people, keyOf);
  return (person, user) => {
    if (person.login === user.name) return true;
    const members = stored.get(keyOf(user)) ?? [];
    const lines = members.flatMap((each) => lineOf.get(each) ?? []);
    if (lines.some((line) => keyOf(line) === keyOf(person))) return true;
    // A list with most of her class would have her old line too.
    const hasClass = 2 * lines.length >= members.length;
    if (person.status?.locked) return hasClass;
    if (lines.length > 0) return hasClass && lines.some((line) => yearOf(keyOf(line)) === yearOf(keyOf(person)));
    const isAlone = members.length === 1 && keyOf(user) !== '';
    if (isAlone) return !(Math.abs(yearsUp(person, user)) > 1);
    // A list of corrections has only members of the class, unlike that of their successors.
    const ids = new Set(members.flatMap(({ school }) => idKey(school?.schoolId) ?? []));
    const others = listed.get(keyOf(person)) ?? [];
    return keyOf(person) === keyOf(user) && others.every(({ school }) => ids.has(idKey(school?.schoolId) ?? ''));
  };
}
