// Works out what undoing some imports changes. A value that was edited since stays, and so does a removal. Pure.

import { changeUsers, type UserChange } from '../../../config/edit/users-text.ts';
import type { UserAccount } from '../../../config/users/accounts.ts';
import { classKey, type SchoolClass } from '../classes.ts';
import { insertClasses, removeGroups, setGids } from '../import/classes-text.ts';
import { someNames } from '../import/login-names.ts';
import { gidAllocator, nextClasses } from '../import/plan-classes.ts';
import type { NextClass } from '../import/plan-folders.ts';
import type { TakenWithClasses } from '../import/taken.ts';
import { mayKeep, type Roster, strangersTo } from './folder-rules.ts';
import { type ImportRecord, isSameValue } from './import-log.ts';
import { namesIn, userValues } from './user-values.ts';

export class Reversal {
  readonly restored = new Set<string>();
  readonly closed = new Set<string>();
  readonly notes: string[] = [];
  readonly rosters: Map<number, Roster>;
  private readonly taken: TakenWithClasses;
  private readonly users: ReadonlyMap<number, UserAccount>;
  private readonly changes = new Map<UserAccount, UserChange>();
  /** The gid that each class's group goes back to; null if the imports added the class. */
  private readonly gids: Map<string, number | null>;

  constructor(taken: TakenWithClasses) {
    this.taken = taken;
    this.rosters = new Map(taken.folders.rosters);
    this.users = new Map(taken.users.filter(({ isFromServer }) => !isFromServer).map((user) => [user.uid, user]));
    this.gids = new Map(taken.classes.map(({ group, gid }) => [group, gid]));
  }

  /** Must get the latest import first. */
  revert({ changed, added, gids, rosters }: ImportRecord, today: string): void {
    for (const change of changed) this.revertUser(change);
    for (const user of added.flatMap((account) => this.find(account) ?? [])) {
      this.change(user, { left: today, undone: true });
      this.closed.add(user.name);
    }
    for (const { group, before, after } of gids.filter((each) => each.before !== each.after)) {
      if (this.gids.get(group) === after) this.gids.set(group, before);
      const roster = this.rosters.get(after);
      if (roster !== undefined) this.rosters.set(after, { ...roster, isEnded: true });
    }
    // A folder that had no pupils before stays with those who have used it since.
    for (const roster of rosters) if (roster.owners.length > 0) this.rosters.set(roster.gid, roster);
  }

  applyTo(text: string): string {
    const classes = nextClasses(this.taken, [], this.changes);
    const { rest, removed } = removeGroups(text, this.needlessGroups());
    const assigned = this.assignGids(classes.filter(({ group }) => !removed.includes(group)));
    const before = new Map(this.taken.classes.map(({ group, gid }) => [group, gid]));
    const changed = assigned.filter(({ group, gid }) => before.has(group) && before.get(group) !== gid);
    const withGids = setGids(rest, new Map(changed.map(({ group, gid }) => [group, gid])));
    // The administrator may have deleted a class that the import had emptied.
    const withClasses = insertClasses(
      withGids,
      assigned.filter(({ group }) => !before.has(group)),
    );
    return changeUsers(withClasses, new Map([...this.changes].map(([{ name }, change]) => [name, change])));
  }

  private find({ uid, name }: ImportRecord['added'][number]): UserAccount | undefined {
    const user = this.users.get(uid);
    return name === undefined || name === user?.name ? user : undefined;
  }

  private revertUser({ before, after, ...account }: ImportRecord['changed'][number]): void {
    const user = this.find(account);
    if (user === undefined) return;
    const now = this.valuesOf(user);
    for (const [key, value] of Object.entries(before)) {
      if (after === undefined || isSameValue(now[key], after[key]) || isSameValue(now[key], value)) {
        this.change(user, { [key]: value ?? undefined });
        this.restored.add(user.name);
      } else this.notes.push(`\`${key}\` of ${user.name} was changed after the import, and stays as it is`);
    }
  }

  /** Returns the groups that the imports added, and to which nobody refers any more. */
  private needlessGroups(): readonly string[] {
    const present = this.taken.users.map((user) => this.valuesOf(user)).filter(({ left }) => left === undefined);
    const keys = new Set(present.flatMap((values) => namesIn(values, 'class', 'also_in', 'teaches')).map(classKey));
    const groups = new Set(present.flatMap((values) => namesIn(values, 'groups')));
    const mainGids = new Set(this.taken.users.map(({ gid }) => gid));
    return this.taken.classes
      .filter(({ group }) => this.gids.get(group) === null)
      .filter(({ name, group, gid }) => !keys.has(classKey(name)) && !groups.has(group) && !mainGids.has(gid))
      .map(({ group }) => group);
  }

  /** Later edits may have filled a class with other pupils, who must not get its former folder. */
  private assignGids(classes: readonly NextClass[]): readonly SchoolClass[] {
    const nextGid = gidAllocator(this.taken);
    const free = new Set(this.gids.values());
    const wanted = new Set(free);
    return classes.map(({ name, group, gid: present, pupils }) => {
      const former = this.gids.get(group) ?? undefined;
      const keeps = (gid: number): boolean =>
        (gid === present && !this.bringsStrangers(gid, pupils)) || this.admits(name, gid, pupils);
      if (former === undefined)
        return {
          name,
          group,
          gid: present === undefined || wanted.has(present) || !keeps(present) ? nextGid() : present,
        };
      const isGranted = free.delete(former) && keeps(former);
      if (!isGranted) this.notes.push(`${name} gets an empty folder, because its former one belongs to other pupils`);
      return { name, group, gid: isGranted ? former : nextGid() };
    });
  }

  /** After an older farm.yaml, pupils can return to a class whose gid does not go back with them. */
  private bringsStrangers(gid: number, pupils: readonly number[]): boolean {
    const roster = this.rosters.get(gid);
    if (roster === undefined || roster.owners.length === 0) return false;
    return strangersTo(roster, pupils).some((uid) => this.restored.has(this.users.get(uid)?.name ?? ''));
  }

  private admits(className: string, gid: number, pupils: readonly number[]): boolean {
    const roster = this.rosters.get(gid);
    if (roster === undefined) return true;
    const strangers = strangersTo(roster, pupils).flatMap((uid) => this.users.get(uid)?.name ?? []);
    if (strangers.length === 0) return true;
    if (!mayKeep(roster, pupils)) return false;
    this.notes.push(
      `these pupils were put into ${className} by hand, and can open its former folder: ${someNames(strangers)}`,
    );
    return true;
  }

  private valuesOf(user: UserAccount): UserChange {
    return { ...userValues(user), ...this.changes.get(user) };
  }

  private change(user: UserAccount, change: UserChange): void {
    this.changes.set(user, { ...this.changes.get(user), ...change });
  }
}
