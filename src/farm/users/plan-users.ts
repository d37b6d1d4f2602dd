// Validates new users and allocates their logins and uids. Pure.
import { FarmError } from '../../base/errors.ts';
import type { AccountStatus } from '../config/account-status.ts';
import type { UserAccount } from '../config/accounts.ts';
import type { UserEntry } from '../edit/users-text.ts';
import { freeLogin, loginStem } from './login-names.ts';
import type { Person, UserProblem } from './person.ts';
import { nextUid, type TakenAccounts } from './taken-accounts.ts';
import { validateUser } from './validate-user.ts';

export interface UsersPlan {
  readonly added: readonly { readonly person: Person; readonly entry: Omit<UserEntry, 'password'> }[];
  /** Logins of listed users who already exist. */
  readonly known: readonly string[];
  /** New status, by login, of existing users that the list locks or expires. Their other fields never change. */
  readonly closed: ReadonlyMap<string, AccountStatus>;
  readonly notes: readonly string[];
}

/** Throws `users.invalid` with one line per error. `editable`: logins whose entries can be changed. */
export function planUsers(people: readonly Person[], taken: TakenAccounts, editable: ReadonlySet<string>): UsersPlan {
  const known = matchExistingUsers(people, taken.users);
  const fresh = people.filter((person) => !known.has(person));
  const clashesOf = clashFinder(taken);
  const errorLines = fresh.flatMap((person) =>
    [...validateUser(person, taken), ...clashesOf(person)].map((problem) => formatProblem(person, problem)),
  );
  if (errorLines.length > 0) {
    const { compare } = new Intl.Collator('en', { numeric: true });
    throw new FarmError('users.invalid', errorLines.sort(compare).join('\n'), 'nobody was added');
  }
  const accounts = [...taken.users, ...taken.groups].map(({ name }) => name);
  const names = new Set([
    ...accounts,
    ...taken.imageNames,
    ...taken.left.keys(),
    ...fresh.flatMap(({ login }) => login ?? []),
  ]);
  const gids = new Set(taken.groups.map(({ gid }) => gid));
  let highest = fresh.reduce((most, { uid }) => Math.max(most, Number(uid ?? 0)), taken.highest);
  const added = fresh.map((person): UsersPlan['added'][number] => {
    const { login, parts = { given: '', family: '' }, fullName, home, shell, groups = [], sshKeys = [] } = person;
    const name = login ?? freeLogin(loginStem(parts) ?? '', names);
    names.add(name);
    if (person.uid === undefined) highest = nextUid(highest, gids, taken.serverRange);
    const chosen = {
      name,
      uid: Number(person.uid ?? highest),
      group: mainGroup(person, taken),
      groups: [...new Set(groups)],
    };
    return {
      person,
      entry: {
        ...chosen,
        ...person.status,
        fullName,
        sshKeys,
        home: home === `/home/${name}` ? undefined : home,
        shell: shell === '/bin/bash' ? undefined : shell,
      },
    };
  });
  const { closed, notes } = planClosing(people, known, taken.users, editable);
  return {
    added,
    closed,
    known: [...known.values()],
    notes: [...statusNotes(added), ...notes, ...namesakeNotes(fresh, known), ...groupNotes(added)],
  };
}

/** Matches by login, unless uid or name disagree; without a login, by full name, preferring the same status. */
function matchExistingUsers(people: readonly Person[], users: readonly UserAccount[]): ReadonlyMap<Person, string> {
  const known = new Map<Person, string>();
  const unclaimed = new Set(users);
  const listed = people.filter(({ place, faults = [] }) => place !== undefined && faults.length === 0);
  const passes: readonly ((person: Person, user: UserAccount) => boolean)[] = [
    ({ login }) => login !== undefined,
    ({ uid }) => uid !== undefined,
    ({ status }, user) => Boolean(status?.locked) === Boolean(user.locked) && status?.expires === user.expires,
    ({ status }, user) => Boolean(status?.locked) === Boolean(user.locked),
    () => true,
  ];
  for (const isPreferred of passes) {
    for (const person of listed.filter((each) => !known.has(each))) {
      const user = [...unclaimed].find((each) => isSame(person, each) && isPreferred(person, each));
      if (user === undefined) continue;
      known.set(person, user.name);
      unclaimed.delete(user);
    }
  }
  return known;
}

function isSame({ login, uid, fullName }: Person, user: UserAccount): boolean {
  if ((login !== undefined && login !== user.name) || (uid !== undefined && Number(uid) !== user.uid)) return false;
  if (login === undefined) return fullName !== undefined && fullName === user.fullName;
  return uid !== undefined || fullName === undefined || user.fullName === undefined || fullName === user.fullName;
}

/** Returns a stateful check for login and uid conflicts with existing accounts and earlier entries. */
function clashFinder(taken: TakenAccounts): (person: Person) => readonly UserProblem[] {
  const names = new Map<string, string>([
    ...[...taken.imageNames].map((name) => [name, 'an account of the image'] as const),
    ...taken.users.map(({ name, uid }) => [name, `the user with uid ${uid}`] as const),
  ]);
  const uids = new Map(taken.users.map(({ name, uid }) => [uid, name]));
  return (person) => {
    const { login, place = 'another person' } = person;
    const uid = person.uid === undefined ? undefined : Number(person.uid);
    const nameHolder = login === undefined ? undefined : names.get(login);
    const uidHolder = uid === undefined ? undefined : uids.get(uid);
    if (login !== undefined && nameHolder === undefined) names.set(login, place);
    if (uid !== undefined && uidHolder === undefined && !Number.isNaN(uid)) uids.set(uid, place);
    const faults = [
      ...(nameHolder === undefined ? [] : [{ says: `the login belongs to ${nameHolder}`, remedy: 'choose another' }]),
      ...(uidHolder === undefined ? [] : [{ says: `uid ${uid} belongs to ${uidHolder}`, remedy: 'choose another' }]),
    ];
    return faults.length > 0
      ? faults
      : [...ownGroupProblems(person, uid, taken), ...orphanedHomeProblems(person, uid, taken)];
  };
}

function ownGroupProblems(person: Person, uid: number | undefined, taken: TakenAccounts): readonly UserProblem[] {
  const group =
    mainGroup(person, taken) === undefined
      ? taken.groups.find(({ name, gid }) => name === person.login || gid === uid)
      : undefined;
  if (group === undefined) return [];
  return [
    {
      says: `the user's own group would have the name or number of group ${group.name} (gid ${group.gid})`,
      remedy: 'choose another login or uid',
    },
  ];
}

/** A new user must not inherit a removed user's files by accident. */
function orphanedHomeProblems(
  { login = '', home = `/home/${login}` }: Person,
  uid: number | undefined,
  { left }: TakenAccounts,
): readonly UserProblem[] {
  const owner = left.get(home.replace(/^\/home\//, ''));
  if (owner === undefined || owner === uid) return [];
  return [
    {
      says: `shared${home} is there, with the files of uid ${owner}`,
      remedy: `give this user uid ${owner} to have them again, or move them away`,
    },
  ];
}

function mainGroup({ gid }: Person, { namedGroups }: TakenAccounts): string | undefined {
  return gid === undefined ? undefined : namedGroups.find((group) => group.gid === Number(gid))?.name;
}

function statusNotes(added: UsersPlan['added']): readonly string[] {
  return added.flatMap(({ person: { place }, entry: { name, locked, expires } }) => {
    if (locked === true)
      return [
        `${place}: ${name} is locked or has expired, and gets \`locked: true\`: neither a password nor an ssh key logs in`,
      ];
    return expires === undefined ? [] : [`${place}: ${name} expires on ${expires}, on nodes too`];
  });
}

/** Warns if a new closed account may really be an existing user, who was matched to a namesake in the list. */
function namesakeNotes(fresh: readonly Person[], known: ReadonlyMap<Person, string>): readonly string[] {
  return fresh
    .filter((person) => hasOnlyName(person) && (person.status?.locked || person.status?.expires !== undefined))
    .flatMap(({ place, fullName }) =>
      [...known]
        .filter(([other]) => hasOnlyName(other) && other.fullName === fullName)
        .map(
          ([, name]) =>
            `${place}: added as a namesake of ${name}: if ${name} is meant, correct both users in farm.yaml`,
        ),
    );
}

function hasOnlyName({ login, uid }: Person): boolean {
  return login === undefined && uid === undefined;
}

/** Finds existing users that the list now locks or expires. An import never unlocks or extends an account. */
function planClosing(
  people: readonly Person[],
  known: ReadonlyMap<Person, string>,
  users: readonly UserAccount[],
  editable: ReadonlySet<string>,
): Pick<UsersPlan, 'closed' | 'notes'> {
  const byName = new Map(users.map((user) => [user.name, user]));
  const closed = new Map<string, AccountStatus>();
  const notes: string[] = [];
  const hasNamesake = (fullName: string | undefined): boolean =>
    [users, people.filter(hasOnlyName)].some((list) => list.filter((each) => each.fullName === fullName).length > 1);
  for (const [{ place, login, status = {} }, name] of known) {
    const { locked, expires, fullName } = byName.get(name) ?? {};
    if (locked || !(status.locked || (status.expires !== undefined && status.expires !== expires))) continue;
    const [state, setting] = status.locked
      ? ['is locked or has expired', '`locked: true`']
      : [`expires on ${status.expires}`, `\`expires: ${status.expires}\``];
    const fact = `${place}: ${name} ${state}`;
    if (!status.locked && expires !== undefined && expires < (status.expires ?? '')) {
      notes.push(`${fact}, but earlier on nodes: write ${setting} in farm.yaml`);
    } else if (login === undefined && hasNamesake(fullName)) {
      notes.push(`${fact}, or a namesake is meant: write ${setting} for the right user in farm.yaml`);
    } else if (editable.has(name)) {
      closed.set(name, status);
      notes.push(`${fact}, and gets ${setting}`);
    } else notes.push(`${fact}, but not on nodes: write ${setting} in farm.yaml, or close the account on this server`);
  }
  return { closed, notes };
}

function groupNotes(added: UsersPlan['added']): readonly string[] {
  const lost = added.flatMap(({ person: { gid }, entry }) =>
    gid === undefined || entry.group !== undefined || Number(gid) === entry.uid ? [] : [gid],
  );
  return [...new Set(lost)].map(
    (gid) => `gid ${gid} is not under \`groups\` in farm.yaml: its users get a main group of their own`,
  );
}

function formatProblem({ place, login, fullName }: Person, { says, remedy }: UserProblem): string {
  const parts = [place, (login ?? fullName)?.slice(0, 60), `${says}; ${remedy}`];
  return parts
    .filter((part) => part !== undefined && part !== '')
    .join(': ')
    .replace(/[\p{Cc}\p{Cf}]/gu, '?');
}
