// Describes the users and groups that reuse the number or the home of a former one, and keeps them from the nodes, where
// they would get its files. Pure.
import type { Obstacle } from '../../disks/obstacle.ts';
import type { Farm } from '../../farm.ts';

export interface AccountReuse {
  /** The part that it shares with the former account. `gid` is only for a group. */
  readonly of: 'uid' | 'home' | 'gid';
  readonly name: string;
  /** Its uid or gid. */
  readonly id: number;
  /** The former account; undefined if its name is no longer known. */
  readonly former: string | undefined;
}

/** Returns the farm without these users and groups, and without the users whose primary group is among them. */
export function withoutReusingAccounts(farm: Farm, reuses: readonly AccountReuse[]): Farm {
  if (reuses.length === 0) return farm;
  const uids = new Set(reuses.flatMap(({ of, id }) => (of === 'gid' ? [] : id)));
  const gids = new Set(reuses.flatMap(({ of, id }) => (of === 'gid' ? id : [])));
  const ownGids = new Map(farm.users.flatMap(({ name, uid, gid }) => (uids.has(uid) ? [[name, gid] as const] : [])));
  const gone = farm.groups.filter(({ name, gid }) => gids.has(gid) || ownGids.get(name) === gid);
  const goneNames = new Set(gone.map(({ name }) => name));
  return {
    ...farm,
    users: farm.users
      .filter(({ uid, gid }) => !uids.has(uid) && !gids.has(gid))
      .map((user) => ({ ...user, groups: user.groups.filter((name) => !goneNames.has(name)) })),
    groups: farm.groups.filter(({ name }) => !goneNames.has(name)),
  };
}

export function reuseObstacle({ of, name, id, former }: AccountReuse): Obstacle {
  const texts = {
    uid: [
      `nodes do not get the user ${name}: uid ${id} belonged to ${former ?? 'an erased user'}, whose files may still have it`,
      'give the user a uid that nobody has had',
    ],
    home: [
      `nodes do not get the user ${name}: the home directory belonged to ${former}`,
      'give the user the former uid, or another `home`',
    ],
    gid: [
      `nodes do not get the group ${name}, nor users who have it as their main group: gid ${id} belonged to ${former ?? 'a former group'}, whose files may still have it`,
      'give the group a gid that nobody has had',
    ],
  } as const;
  const [message, remedy] = texts[of];
  return {
    check: 'accounts',
    message,
    hint: `${remedy}; or if those files are meant for it, run: farm user inherit ${name}`,
    anonymous: {
      message: 'nodes do not get an account that would own the files of a former one',
      hint: 'on the server, run: farm status',
    },
  };
}
