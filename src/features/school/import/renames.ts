// Tells a new name from a mistyped or reused id, by what the list says about the user's classmates. Pure.
import type { UserAccount } from '../../../config/users/accounts.ts';
import type { Person } from '../../../users/person.ts';
import { classKey, yearOf } from '../classes.ts';
import { isTeacher } from '../teaching.ts';
import { yearsUp } from './same-person.ts';

/** Staff and others without a class count as one class. */
const keyOf = ({ school }: Pick<Person, 'school'>): string => classKey(school?.className ?? '');

/** Returns a test of whether a line stands where that of the user would. `known` has the certain matches. */
export function renameChecker(
  users: readonly UserAccount[],
  known: ReadonlyMap<Person, UserAccount>,
  isNewYear: boolean,
): (person: Person, user: UserAccount) => boolean {
  const lineOf = new Map([...known].map(([person, user]) => [user, person]));
  const stored = Map.groupBy(
    users.filter(({ hasLeft }) => !hasLeft),
    keyOf,
  );
  const membersOf = (key: string): readonly UserAccount[] => stored.get(key) ?? [];
  const linesOf = (key: string): readonly Person[] => membersOf(key).flatMap((each) => lineOf.get(each) ?? []);
  // A list with most of her class would have her old line too. A shorter one may be a list of new pupils.
  const hasClass = (key: string): boolean => 2 * linesOf(key).length >= Math.max(membersOf(key).length, 1);
  const teachers = membersOf('').filter(isTeacher);
  const hasTeachers = 2 * teachers.filter((each) => lineOf.has(each)).length >= teachers.length;
  const fitsTeacher = ({ school }: UserAccount): boolean =>
    (school?.teaches ?? []).some((name) => hasTeachers || hasClass(classKey(name)));
  return (person, user) => {
    if (person.login === user.name) return true;
    const key = keyOf(user);
    const lines = linesOf(key);
    if (lines.some((line) => keyOf(line) === keyOf(person)) && (isNewYear || hasClass(key))) return true;
    if (person.status?.locked) return hasClass(key);
    if (key === '') return keyOf(person) === '' && fitsTeacher(user);
    if (lines.length > 0) return hasClass(key) && lines.some((line) => yearOf(keyOf(line)) === yearOf(keyOf(person)));
    return membersOf(key).length === 1 && !(Math.abs(yearsUp(person, user)) > 1);
  };
}
