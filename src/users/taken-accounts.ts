// Collects the names and ids of present and former users and groups, of images, and of orphaned and archived homes.

import { firstId, isReservedId, reservedIds } from '../cluster/user-ids.ts';
import { GivenIds } from '../config/edit/history/given-ids.ts';
import type { Farm } from '../config/farm.ts';
import type { Group, UserAccount } from '../config/users/accounts.ts';
import { withAccounts } from '../config/users/server-account-files.ts';
import { imageAccounts } from '../overlays/file-owners.ts';
import { archivedEntries } from './archive.ts';
import { homesPath, orphanedHomes } from './homes.ts';
import type { Person } from './person.ts';

export interface TakenAccounts {
  /** Users from farm.yaml and from `users_from_server`. */
  readonly users: readonly UserAccount[];
  readonly groups: readonly Group[];
  /** Groups under `groups` in farm.yaml, usable as primary groups. */
  readonly namedGroups: readonly Group[];
  /** Image accounts, which would shadow a user of the same name. */
  readonly imageNames: ReadonlySet<string>;
  /** Groups of the built images; undefined while none is built. */
  readonly imageGroups: ReadonlySet<string> | undefined;
  /** Owner uids of orphaned homes, by name. */
  readonly left: ReadonlyMap<string, number>;
  /** Uids of archived homes, by login. */
  readonly archived: ReadonlyMap<string, number>;
  /** Every uid and gid that was ever given, with the login of its user unless that was erased. */
  readonly given: ReadonlyMap<number, string | undefined>;
  /** The uids among `given` that came from `users_from_server`. */
  readonly mirrored: ReadonlySet<number>;
  /** The uid range reserved for `users_from_server`. */
  readonly serverRange: { readonly first: number; readonly last: number } | undefined;
  /** The highest id in use. */
  readonly highest: number;
}

export function takenAccounts(written: Farm): TakenAccounts {
  const farm = withAccounts(written);
  const images = imageAccounts(farm);
  const left = new Map(orphanedHomes(farm).map(({ name, uid }) => [name, uid]));
  const archived = archivedEntries(farm.directory, homesPath, 'homes').map(({ name, id }) => [name, id] as const);
  const { holders, gids } = new GivenIds(farm.directory);
  const ofImages = images.flatMap(({ user, group }) => [...user, ...group]);
  const own = new Set(written.users.flatMap(({ name, uid, gid }) => (uid === gid ? [name] : [])));
  const numbers = [
    ...farm.users.map(({ uid }) => uid),
    ...holders.keys().filter((uid) => uid < reservedIds.first),
    // The id after that of a directory's user is probably another's.
    ...[...ofImages, ...(written.hasOtherUsers === true ? [] : left), ...archived]
      .map(([, id]) => id)
      .filter((id) => !isReservedId(id)),
  ];
  return {
    users: farm.users,
    groups: farm.groups,
    namedGroups: written.groups.filter(({ name }) => !own.has(name)),
    imageNames: new Set(['root', 'nobody', ...ofImages.map(([name]) => name)]),
    imageGroups: images.length === 0 ? undefined : new Set(images.flatMap(({ group }) => [...group.keys()])),
    left,
    archived: new Map(archived),
    given: new Map([...gids, ...holders.keys()].map((id) => [id, holders.get(id)?.login])),
    mirrored: new Set(holders.values().flatMap(({ uid, isFromServer }) => (isFromServer ? [uid] : []))),
    serverRange: farm.usersFromServer,
    // Reserve the first id for an account in a future image.
    highest: numbers.reduce((most, id) => Math.max(most, id), firstId),
  };
}

/** Returns the next uid above `highest`, skipping `taken` and the ranges of systemd and the server. */
export function nextUid(highest: number, taken: ReadonlySet<number>, range: TakenAccounts['serverRange']): number {
  let uid = highest + 1;
  for (;;) {
    if (range !== undefined && uid >= range.first && uid <= range.last) uid = range.last + 1;
    else if (isReservedId(uid)) uid = reservedIds.last + 1;
    else if (taken.has(uid)) uid++;
    else return uid;
  }
}

/** Returns the group of farm.yaml that has the person's listed gid. */
export function mainGroup({ gid }: Person, { namedGroups }: TakenAccounts): string | undefined {
  return gid === undefined ? undefined : namedGroups.find((group) => group.gid === Number(gid))?.name;
}
