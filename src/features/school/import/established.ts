// Where a class or a role in a list can be read in two ways, chooses the one that the farm has already. Pure.
import { printable } from '../../../base/printable.ts';
import type { UserAccount } from '../../../config/users/accounts.ts';
import type { Person } from '../../../users/person.ts';
import { classKey } from '../classes.ts';
import { isShortName, joinedClasses, taughtClasses } from '../lists/class-names.ts';
import type { ClassNames, UserList } from '../lists/people.ts';
import { classOf, isTeacher, pupilsByClass, teaches } from '../teaching.ts';
import { someNames } from './login-names.ts';
import { idKey, nameKey } from './same-person.ts';

/** `roleAnswers` has the places of the lines whose roles are settled. */
export function asEstablished(
  listed: readonly Person[],
  users: readonly UserAccount[],
  roleAnswers: ReadonlyMap<string, string> = new Map(),
): UserList {
  if (listed.every(({ role, classNames }) => (role ?? classNames) === undefined)) return { people: listed, notes: [] };
  const accountsOf = accountFinder(users);
  const classes = new EstablishedClasses(listed, users, accountsOf);
  const people = listed.map((person) => withEstablishedRole(classes.rename(person), accountsOf));
  const notes = [...classes.notes(), ...roleNotes(people.filter(({ place = '' }) => !roleAnswers.has(place)))];
  return { people, notes: notes.map((note) => printable(note)) };
}

type AccountFinder = (person: Person) => readonly UserAccount[];

/** Finds the accounts that a line may mean. That is rough, since the exact matching depends on class and role. */
function accountFinder(users: readonly UserAccount[]): AccountFinder {
  const present = users.filter(({ hasLeft }) => !hasLeft);
  const byId = Map.groupBy(present, ({ school }) => idKey(school?.schoolId));
  const byLogin = Map.groupBy(present, ({ name }) => name);
  const byName = Map.groupBy(present, ({ fullName }) => nameKey(fullName));
  return ({ login = '', fullName, school: { schoolId = '' } = {} }) =>
    byId.get(idKey(schoolId)) ??
    byLogin.get(login) ??
    byName.get(nameKey(fullName) ?? '')?.filter(({ school }) => !(schoolId && school?.schoolId)) ??
    [];
}

function withEstablishedRole(person: Person, accountsOf: AccountFinder): Person {
  const { role, school = {} } = person;
  if (role?.kind !== 'doubtful' && role?.kind !== 'title') return person;
  const accounts = accountsOf(person);
  if (accounts.length === 0) return person;
  if (role.kind === 'title') {
    const isPupil = accounts.every((user) => classOf(user) !== undefined && !isTeacher(user));
    const stored = accounts[0]?.school?.className ?? '';
    const isUnchanged = taughtClasses(stored).every((name) => school.teaches?.includes(name));
    const className = isUnchanged ? stored : (school.className ?? school.teaches?.[0]);
    return isPupil && school.teaches ? { ...person, school: { ...school, className, teaches: undefined } } : person;
  }
  const taught = taughtClasses(school.className ?? '');
  const teachesAll = taught.length > 0 && accounts.every((user) => taught.every((name) => teaches(user, name)));
  return teachesAll ? { ...person, school: { ...school, className: undefined, teaches: taught } } : person;
}

function roleNotes(people: readonly Person[]): readonly string[] {
  const assumed = people.filter(
    ({ role, school }) => (role?.kind === 'unknown' || role?.kind === 'title') && school?.className !== undefined,
  );
  return [...Map.groupBy(assumed, ({ role }) => role?.text)].map(([text, lines]) => {
    const places = someNames(lines.map(({ place = '' }) => place));
    return `${places}: the role "${text}" is taken for a pupil's; for a teacher, add --role LINE=teacher`;
  });
}

interface Line extends ClassNames {
  readonly accounts: readonly UserAccount[];
}

const namesOf = ({ chosen, longer, plain }: ClassNames): readonly string[] => [chosen, ...longer, plain];

/** `Owls` of grade 1 is `1 Owls`, unless the farm has its pupils in `Owls`. */
class EstablishedClasses {
  private readonly pupils: ReadonlyMap<string, readonly UserAccount[]>;
  private readonly keys: ReadonlySet<string>;
  /** The name in the farm, by the chosen name. */
  private readonly names = new Map<string, string>();
  /** The chosen names, by their plain name. */
  private readonly parts = new Map<string, readonly string[]>();

  constructor(people: readonly Person[], users: readonly UserAccount[], accountsOf: AccountFinder) {
    this.pupils = pupilsByClass(users);
    this.keys = new Set(this.pupils.keys());
    const lines = people.flatMap(
      (person) => person.classNames?.map((names) => ({ ...names, accounts: accountsOf(person) })) ?? [],
    );
    for (const [plain, alike] of Map.groupBy(lines, (line) => this.mainClass(line.plain))) {
      const groups = Map.groupBy(alike, ({ chosen }) => this.mainClass(chosen));
      const members = [...groups.values()].filter((group) => this.hasAnyOf(plain, group));
      // In a class of several grades, new pupils take the places of the oldest.
      const hasLeavers = members.length === 1 && 3 * members.flat().length <= 2 * this.pupilsOf(plain).length;
      const isMixed = members.length > 1 || hasLeavers;
      this.parts.set(plain, [...groups.keys()]);
      for (const [chosen, group] of groups) this.names.set(chosen, this.nameOf(group, plain, isMixed) ?? chosen);
    }
  }

  private nameOf(group: readonly Line[], plain: string, isMixed: boolean): string | undefined {
    const names = [...new Set(group.flatMap(namesOf))].map((name) => this.mainClass(name));
    // A whole class of new pupils in `B` or `7a` belongs to another grade or site than the class of that name.
    const isSpecific = !isShortName(plain) && !/^\d/.test(plain);
    const mayJoin = isSpecific || isMixed || 2 * group.length <= this.pupilsOf(plain).length;
    return (
      names.find((name) => this.hasAnyOf(name, group)) ??
      names.find((name) => this.pupilsOf(name).length > 0 && (name !== plain || mayJoin))
    );
  }

  rename(person: Person): Person {
    const { classNames, school = {} } = person;
    if (classNames === undefined) return person;
    const inFarm = (cell: string): string => {
      const name = this.names.get(this.mainClass(cell));
      const cells = classNames.filter(({ chosen }) => chosen === cell).flatMap(namesOf);
      return cells.find((each) => this.mainClass(each) === name) ?? cell;
    };
    const taught = school.teaches && [...new Set(school.teaches.map(inFarm))];
    return {
      ...person,
      school: { ...school, className: school.className && inFarm(school.className), teaches: taught },
    };
  }

  notes(): readonly string[] {
    return [...this.parts].flatMap(([plain, parts]) => {
      const kept = parts.filter((name) => name !== plain && this.names.get(name) === plain);
      if (kept.length > 0)
        return `class ${plain} keeps its name, whatever the grade or unit; to change that, write ${someNames(kept)} as the class`;
      if (parts.length === 1 || isShortName(plain) || parts.some((name) => this.keys.has(classKey(name)))) return [];
      return `${plain} becomes the classes ${someNames(parts)}; for one class of several grades, add --columns grade=`;
    });
  }

  private mainClass(cell: string): string {
    return joinedClasses(cell, this.keys)[0] ?? cell;
  }

  private pupilsOf(name: string): readonly UserAccount[] {
    return this.pupils.get(classKey(name)) ?? [];
  }

  private hasAnyOf(name: string, group: readonly Line[]): boolean {
    const pupils = new Set(this.pupilsOf(name));
    return group.some(({ accounts }) => accounts.some((user) => pupils.has(user)));
  }
}
