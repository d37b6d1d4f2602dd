// Remembers every uid and gid that the farm has had, and whose it is. Files keep these numbers, so nobody else may get
// them. An account that reuses another's number or home is not recorded until somebody accepts it.
import { lstatSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import { unlessError } from '../../../base/errors.ts';
import { sharedDirectory } from '../../directory.ts';
import type { Farm } from '../../farm.ts';
import { findShared } from '../../shared.ts';
import type { Group, UserAccount } from '../../users/accounts.ts';
import { historyPath, readRecord, writeRecord } from './records.ts';
import type { AccountReuse } from './reuses.ts';

/** An erased user has no `login`. `home` is absent if it is /home/LOGIN. */
const holderSchema = z.object({
  uid: z.int(),
  login: z.string().optional(),
  home: z.string().optional(),
  isFromServer: z.literal(true).optional(),
});
/** `names` are all that the group has had. A removed group has no `members`, which are uids. */
const groupSchema = z.object({ gid: z.int(), names: z.array(z.string()), members: z.array(z.int()).optional() });
const idsSchema = z.object({
  version: z.literal(1),
  users: z.array(holderSchema),
  /** The gids that are no uids. */
  gids: z.array(z.int()),
  groups: z.array(groupSchema).default([]),
});
type Holder = z.output<typeof holderSchema>;
type GivenGroup = z.output<typeof groupSchema>;

type Accounts = Pick<Farm, 'directory' | 'users' | 'groups' | 'profiles'>;

function holderOf({ uid, name, home, isFromServer }: UserAccount): Holder {
  return { uid, login: name, ...(home !== `/home/${name}` && { home }), ...(isFromServer && { isFromServer }) };
}

function homeOf({ login, home }: Holder): string | undefined {
  return home ?? (login === undefined ? undefined : `/home/${login}`);
}

/** Returns the uids of each group's members, by gid. */
function membersOf({ users, groups }: Accounts): ReadonlyMap<number, number[]> {
  const gids = new Map(groups.map(({ name, gid }) => [name, gid]));
  const members = new Map(groups.map(({ gid }): [number, number[]] => [gid, []]));
  for (const { uid, gid, groups: names } of users) {
    for (const each of [gid, ...names.map((name) => gids.get(name))]) {
      const uids = each === undefined ? undefined : members.get(each);
      if (uids?.at(-1) !== uid) uids?.push(uid);
    }
  }
  return members;
}

/** Returns false if the home is in a shared path, and is missing there or has another owner. */
function mayOwnHome({ directory, profiles }: Accounts, uid: number, home: string): boolean {
  if (!profiles.some(({ shared }) => findShared(shared, home) !== undefined)) return true;
  return unlessError(['ENOENT', 'ENOTDIR'], () => lstatSync(sharedDirectory(directory, home)).uid) === uid;
}

export class GivenIds {
  readonly holders: Map<number, Holder>;
  readonly gids: Set<number>;
  private readonly groups: Map<number, GivenGroup>;
  private readonly path: string;

  /** Throws as `readRecord`. */
  constructor(directory: string) {
    this.path = historyPath(directory, 'ids.json');
    const stored = readRecord(this.path, idsSchema);
    this.holders = new Map(stored?.users.map((holder) => [holder.uid, holder]));
    this.gids = new Set(stored?.gids);
    this.groups = new Map(stored?.groups.map((group) => [group.gid, group]));
  }

  /** Returns the users and groups that would get the files of others. Throws system errors. */
  reuses(farm: Accounts): readonly AccountReuse[] {
    const present = new Set(farm.users.map(({ uid }) => uid));
    const leftHomes = Map.groupBy(
      this.holders.values().filter(({ uid }) => !present.has(uid)),
      homeOf,
    );
    const ofUsers = farm.users.flatMap((user): AccountReuse[] => {
      const { name, uid, home } = user;
      const holder = this.holders.get(uid);
      // A user who has another login but the same home is renamed.
      if (holder !== undefined)
        return holder.login === name || homeOf(holder) === home
          ? []
          : [{ of: 'uid', name, id: uid, former: holder.login }];
      const former = leftHomes.get(home)?.find((each) => mayOwnHome(farm, each.uid, home));
      return former === undefined ? [] : [{ of: 'home', name, id: uid, former: `uid ${former.uid}` }];
    });
    const suspects = farm.groups.filter(({ name, gid }) => this.groups.get(gid)?.names.includes(name) === false);
    return suspects.length === 0 ? ofUsers : [...ofUsers, ...this.groupReuses(farm, suspects, ofUsers)];
  }

  /** `suspects` are the groups whose gid has had only other names. */
  private groupReuses(farm: Accounts, suspects: readonly Group[], ofUsers: readonly AccountReuse[]): AccountReuse[] {
    const reusingUids = new Set(ofUsers.map(({ id }) => id));
    const owners = new Map(farm.users.map((user) => [user.name, user]));
    const members = membersOf(farm);
    return suspects.flatMap(({ name, gid }): AccountReuse[] => {
      const given = this.groups.get(gid);
      if (given === undefined) return [];
      const owner = owners.get(name);
      // A user's own group goes with its user.
      const formerLogin = owner?.gid === gid ? this.holders.get(owner.uid)?.login : undefined;
      if (owner?.gid === gid && (reusingUids.has(owner.uid) || given.names.includes(formerLogin ?? ''))) return [];
      // A group that has another name but the same members is renamed.
      return isDeepStrictEqual(given.members, members.get(gid))
        ? []
        : [{ of: 'gid', name, id: gid, former: given.names.at(-1) }];
    });
  }

  /** Records the farm's accounts, except those whose reuse `accepts` rejects. Returns true if anything is new. */
  observe(farm: Accounts, accepts: (reuse: AccountReuse) => boolean = () => false): boolean {
    const before = JSON.stringify(this.record());
    const rejected = this.reuses(farm).filter((reuse) => !accepts(reuse));
    const users = new Set(rejected.flatMap(({ of, name }) => (of === 'gid' ? [] : name)));
    const gids = new Set(rejected.flatMap(({ of, id }) => (of === 'gid' ? id : [])));
    const ownGroups = new Set(farm.users.flatMap(({ name, gid }) => (users.has(name) ? `${name} ${gid}` : [])));
    for (const user of farm.users) if (!users.has(user.name)) this.holders.set(user.uid, holderOf(user));
    this.observeGroups(
      farm.groups.filter(({ name, gid }) => !gids.has(gid) && !ownGroups.has(`${name} ${gid}`)),
      membersOf(farm),
    );
    return JSON.stringify(this.record()) !== before;
  }

  private observeGroups(groups: readonly Group[], members: ReadonlyMap<number, number[]>): void {
    for (const gid of [...this.gids, ...this.groups.keys()])
      this.groups.set(gid, { gid, names: this.groups.get(gid)?.names ?? [] });
    for (const { name, gid } of groups) {
      const others = this.groups.get(gid)?.names.filter((each) => each !== name) ?? [];
      // A user's own group keeps no former login, which an erasure would miss.
      const names = this.holders.get(gid)?.login === name ? [name] : [...others, name];
      this.groups.set(gid, { gid, names, members: members.get(gid) ?? [] });
      if (!this.holders.has(gid)) this.gids.add(gid);
    }
  }

  /** Returns the names that each gid has had. */
  groupNames(): ReadonlyMap<number, readonly string[]> {
    return new Map([...this.gids].map((gid) => [gid, this.groups.get(gid)?.names ?? []]));
  }

  forgetLogins(uids: ReadonlySet<number>): void {
    const logins = new Set([...uids].map((uid) => this.holders.get(uid)?.login));
    for (const uid of uids) this.holders.set(uid, { uid });
    for (const { gid, names, members } of this.groups.values())
      if (members === undefined) this.groups.set(gid, { gid, names: names.filter((name) => !logins.has(name)) });
  }

  save(): void {
    writeRecord(this.path, this.record());
  }

  private record(): z.output<typeof idsSchema> {
    return { version: 1, users: [...this.holders.values()], gids: [...this.gids], groups: [...this.groups.values()] };
  }
}

export function rememberIds(farm: Farm, accepts?: (reuse: AccountReuse) => boolean): void {
  const ids = new GivenIds(farm.directory);
  if (ids.observe(farm, accepts)) ids.save();
}
