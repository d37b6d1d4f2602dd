// Decides who is a teacher. A teacher can set the passwords of her pupils, so nobody becomes one by a guess. Pure.
import { FarmError } from '../../../base/errors.ts';
import { printable } from '../../../base/printable.ts';
import type { UserAccount } from '../../../config/users/accounts.ts';
import type { Person } from '../../../users/person.ts';
import { classesOfUser, classKey, type SchoolClass } from '../classes.ts';
import { unlessEmpty } from '../history/user-values.ts';
import { joinedClasses, taughtClasses } from '../lists/class-names.ts';
import { isTeacher, teaches } from '../teaching.ts';
import { type Question, UnsureError } from './questions.ts';

export const roles: readonly string[] = ['pupil', 'teacher'];

/** Returns the people with the roles of `answers`, and with cells such as `7a+Chor` split. Throws `usage`. */
export function withRoles(
  people: readonly Person[],
  classes: readonly SchoolClass[],
  answers: ReadonlyMap<string, string> = new Map(),
): readonly Person[] {
  const stray = answers.keys().find((place) => !people.some((person) => person.place === place));
  if (stray !== undefined)
    throw new FarmError(
      'usage',
      `${stray}: this line of the list has no person`,
      'correct --role; nothing was changed',
    );
  const existing = new Set(classes.map(({ name }) => classKey(name)));
  const split = (names: readonly string[]) => [...new Set(names.flatMap((name) => joinedClasses(name, existing)))];
  return people.map((person) => {
    const { place = '', school = {} } = person;
    const role = answers.get(place);
    const all = classesOfUser(school);
    if (role === undefined && !all.some((name) => name.includes('+'))) return person;
    const listed = { pupil: school.className === undefined ? [] : [school.className], teacher: school.teaches ?? [] };
    const [className, ...alsoIn] =
      role === 'teacher' ? [] : split(listed.pupil.length > 0 || role === undefined ? listed.pupil : all);
    const taught = role === 'pupil' ? [] : split(role === undefined ? listed.teacher : all.flatMap(taughtClasses));
    return { ...person, school: { ...school, className, alsoIn: unlessEmpty(alsoIn), teaches: unlessEmpty(taught) } };
  });
}

/** Throws `UnsureError` for the lines without an answer that may or may not mean a teacher. */
export function requireClearRoles(
  people: readonly Person[],
  known: ReadonlyMap<Person, UserAccount>,
  answers: ReadonlyMap<string, string> = new Map(),
): void {
  const questions = people.flatMap((person): readonly Question[] => {
    const { place = '', login, fullName = login, school = {} } = person;
    const doubt = answers.has(place) ? undefined : doubtAbout(person, known.get(person));
    if (doubt === undefined) return [];
    const classes = (school.teaches ?? classesOfUser(school)).join(', ');
    const text = printable(`${place}: is ${fullName}, ${doubt}, a pupil or a teacher of ${classes}?`);
    return [{ option: 'role', place, text, choices: roles }];
  });
  if (questions.length > 0) throw new UnsureError(questions);
}

function doubtAbout({ role, school = {} }: Person, user: UserAccount | undefined): string | undefined {
  const storedClass =
    user === undefined || isTeacher(user) || user.school?.isUndone ? undefined : user.school?.className;
  if (school.teaches === undefined) {
    // A doubtful role is read as a pupil's, which is right for somebody who is a pupil already.
    const isOpen = role?.kind === 'doubtful' && school.className !== undefined && storedClass === undefined;
    return isOpen ? `whose role is "${role.text}"` : undefined;
  }
  if (user !== undefined && school.teaches.every((name) => teaches(user, name))) return undefined;
  if (school.className !== undefined) return 'who has lines of both kinds';
  return storedClass === undefined ? undefined : `who is in class ${storedClass} so far`;
}
