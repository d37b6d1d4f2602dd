// Allocates the groups of classes, and finds the classes that a list renames. Pure.

import type { UserChange, UserEntry } from '../../../config/edit/users-text.ts';
import type { UserAccount } from '../../../config/users/accounts.ts';
import { nextUid } from '../../../users/taken-accounts.ts';
import { classKey, type SchoolClass, yearOf } from '../classes.ts';
import type { ClassFolders } from '../history/rosters.ts';
import { namesIn, userValues } from '../history/user-values.ts';
import { nameAllocator, transliterate } from './login-names.ts';
import { type FolderOptions, type NextClass, planFolders } from './plan-folders.ts';
import type { TakenWithClasses } from './taken.ts';

/** A class that gets another folder. */
interface FolderChange {
  readonly name: string;
  /** The class that had the folder last; undefined for an empty folder. */
  readonly from: string | undefined;
  /** True if the class's former folder goes to the archive, and not to another class. */
  readonly archives: boolean;
}

export interface ClassesPlan {
  readonly addedClasses: readonly SchoolClass[];
  /** The gids that change, by group. With its gid a class gets another folder. */
  readonly changedGids: ReadonlyMap<string, number>;
  readonly folderChanges: readonly FolderChange[];
  readonly rosters: ClassFolders['rosters'];
  /** The new names of classes, by the `classKey` of the old one. */
  readonly renamedClasses: ReadonlyMap<string, string>;
}

type Changes = ReadonlyMap<UserAccount, UserChange>;

/** The lowest gid of a class. It is above the usual uids, each of which is also the gid of its user's own group. */
const firstClassGid = 70_000;
/** Leaves room for the prefix and a number in the 31 characters of a group's name. */
const maxSlugLength = 20;

export function planClasses(
  taken: TakenWithClasses,
  added: readonly UserEntry[],
  changes: Changes,
  options: FolderOptions,
): ClassesPlan {
  const next = nextClasses(taken, added, changes);
  const { assigned, rosters } = planFolders(next, taken.folders, options, gidAllocator(taken, added));
  const before = new Map(taken.classes.map(({ group, gid }) => [group, gid]));
  const inUse = new Set(assigned.map(({ gid }) => gid));
  const changed = assigned.filter(({ group, gid }) => before.get(group) !== gid);
  const addedClasses = changed.filter(({ group }) => !before.has(group));
  const folderChanges = changed.flatMap(({ name, group, gid }) => {
    const former = before.get(group);
    const from = taken.folders.rosters.get(gid)?.name;
    return (former ?? from) === undefined ? [] : [{ name, from, archives: former !== undefined && !inUse.has(former) }];
  });
  const emptied = new Map(next.filter(({ pupils }) => pupils.length === 0).map(({ gid, name }) => [gid, name]));
  const renamedClasses = new Map<string, string>();
  for (const { name, gid } of addedClasses) {
    const former = emptied.get(gid);
    // A class that goes up a year is not renamed: its teachers stay with the old name.
    if (former !== undefined && Math.abs(yearOf(name) - yearOf(former)) !== 1)
      renamedClasses.set(classKey(former), name);
  }
  const changedGids = new Map(changed.filter(({ group }) => before.has(group)).map(({ group, gid }) => [group, gid]));
  return { addedClasses, changedGids, folderChanges, rosters, renamedClasses };
}

/** Returns a function that gives out gids that nobody has had. */
export function gidAllocator(taken: TakenWithClasses, added: readonly UserEntry[] = []): () => number {
  const uids = [...taken.users, ...added].map(({ uid }) => uid);
  const ids = new Set([...taken.groups.map(({ gid }) => gid), ...uids, ...taken.given.keys()]);
  let gid = taken.classes.reduce((most, each) => Math.max(most, each.gid), firstClassGid - 1);
  return () => {
    gid = nextUid(gid, ids, taken.serverRange);
    return gid;
  };
}

export function nextClasses(
  taken: TakenWithClasses,
  added: readonly UserEntry[],
  changes: Changes,
): readonly NextClass[] {
  const accounts = [...taken.users, ...added, ...taken.groups].map(({ name }) => name);
  const freeGroup = nameAllocator([...taken.imageNames, ...accounts], '-');
  const classes = new Map<string, NextClass & { readonly pupils: number[] }>(
    taken.classes.map((each) => [classKey(each.name), { ...each, pupils: [] }]),
  );
  const enroll = (uid: number, values: UserChange): void => {
    if (values['left'] !== undefined) return;
    for (const name of namesIn(values, 'class', 'also_in', 'teaches'))
      if (!classes.has(classKey(name)))
        classes.set(classKey(name), { name, group: freeGroup(groupStem(name)), gid: undefined, pupils: [] });
    for (const key of new Set(namesIn(values, 'class', 'also_in').map(classKey))) classes.get(key)?.pupils.push(uid);
  };
  for (const { uid, more = {} } of added) enroll(uid, more);
  for (const [user, change] of changes) enroll(user.uid, { ...userValues(user), ...change });
  for (const user of taken.users) if (!changes.has(user)) enroll(user.uid, userValues(user));
  return [...classes.values()];
}

function groupStem(className: string): string {
  const slug = transliterate(className).slice(0, maxSlugLength);
  return ['class', ...(slug.match(/[a-z0-9]+/g) ?? [])].join('-');
}
