// Finds the homes that lie in shared paths, and the directories in a shared /home that belong to no user any more.
import { existsSync, lstatSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { UserAccount } from '../config/accounts.ts';
import { sharedDirectory } from '../config/directory.ts';
import type { Farm, Profile } from '../config/farm.ts';
import { findShared } from '../config/shared.ts';

export const homesPath = '/home';

/** A home that the server has to make, because nodes cannot. */
export interface SharedHome {
  readonly user: UserAccount;
  /** The shared path that the home lies in, and the rest of the home's path below that. */
  readonly shared: string;
  readonly within: string;
  /** The profile whose image has the skeleton: the first with this path that has nodes, or else the first with this path. */
  readonly profile: Profile;
}

export function sharedHomes({ users, profiles, nodes }: Pick<Farm, 'users' | 'profiles' | 'nodes'>): readonly SharedHome[] {
  if (users.length === 0) return [];
  const used = new Set(nodes.map(({ profile }) => profile.name));
  const ordered = [...profiles].sort((a, b) => Number(used.has(b.name)) - Number(used.has(a.name)));
  return users.flatMap((user) => {
    for (const profile of ordered) {
      const found = findShared(profile.shared, user.home);
      if (found !== undefined) return found.within === '' ? [] : [{ user, shared: found.shared.path, within: found.within, profile }];
    }
    return [];
  });
}

/** A directory in the shared /home that is the home of no user. */
export interface LeftHome {
  readonly name: string;
  readonly uid: number;
}

/** Returns the directories in the shared /home that no user lives in, without those of root, such as lost+found. Throws the errors of the file system. */
export function leftHomes({ directory, users, profiles }: Pick<Farm, 'directory' | 'users' | 'profiles'>): readonly LeftHome[] {
  const homes = sharedDirectory(directory, homesPath);
  const isShared = profiles.some(({ shared }) => findShared(shared, homesPath) !== undefined);
  if (!isShared && !existsSync(homes)) return [];
  if (lstatSync(homes, { throwIfNoEntry: false }) === undefined) return [];
  const lived = new Set(users.flatMap(({ home }) => (home.startsWith(`${homesPath}/`) ? [home.split('/')[2]] : [])));
  return readdirSync(homes)
    .filter((name) => !lived.has(name) && !name.startsWith('.'))
    .sort()
    .flatMap((name) => {
      const stat = lstatSync(join(homes, name), { throwIfNoEntry: false });
      return stat?.isDirectory() === true && stat.uid !== 0 ? [{ name, uid: stat.uid }] : [];
    });
}
