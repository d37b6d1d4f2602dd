// Finds home directories in shared paths, including orphaned ones.
import { existsSync, lstatSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { sharedDirectory } from '../config/directory.ts';
import type { Farm, Profile } from '../config/farm.ts';
import { findShared } from '../config/shared.ts';
import type { UserAccount } from '../config/users/accounts.ts';
import type { OverlayFile } from '../vfs/graft.ts';

export const homesPath = '/home';

/** The directory whose files a new home gets. */
export const skeletonPath = 'etc/skel';

/** Returns the overlay's files for new homes; undefined if one begins a file of the image, which may link anywhere. */
export function skeletonFiles(overlay: readonly OverlayFile[]): readonly OverlayFile[] | undefined {
  const files = overlay.filter(({ path }) => path.startsWith(skeletonPath));
  return files.some(({ isPrepended }) => isPrepended) ? undefined : files;
}

/** A home that the server must create, because nodes cannot. */
export interface SharedHome {
  readonly user: UserAccount;
  /** The containing shared path, and the home's path within it. */
  readonly shared: string;
  readonly within: string;
  /** Supplies /etc/skel: the first profile sharing this path, preferring one with nodes. */
  readonly profile: Profile;
}

/** Its user need not be in farm.yaml. */
export type RequestedHome = Omit<SharedHome, 'user'> & { readonly user: Pick<UserAccount, 'name' | 'uid' | 'gid'> };

/** Returns the homes of the users who have not left. */
export function sharedHomes(farm: Pick<Farm, 'users' | 'profiles' | 'nodes'>): readonly SharedHome[] {
  return homesOf({ ...farm, users: farm.users.filter(({ hasLeft }) => !hasLeft) });
}

export function homesOf({ users, profiles, nodes }: Pick<Farm, 'users' | 'profiles' | 'nodes'>): readonly SharedHome[] {
  if (users.length === 0) return [];
  const used = new Set(nodes.map(({ profile }) => profile.name));
  const ordered = [...profiles].sort((a, b) => Number(used.has(b.name)) - Number(used.has(a.name)));
  return users.flatMap((user) => {
    for (const profile of ordered) {
      const found = findShared(profile.shared, user.home);
      if (found !== undefined)
        return found.within === '' ? [] : [{ user, shared: found.shared.path, within: found.within, profile }];
    }
    return [];
  });
}

export interface OrphanedHome {
  readonly name: string;
  readonly uid: number;
}

/**
 * Lists directories in the shared /home that belong to no user, except root's (lost+found). Throws file system errors.
 */
export function orphanedHomes({
  directory,
  users,
  profiles,
}: Pick<Farm, 'directory' | 'users' | 'profiles'>): readonly OrphanedHome[] {
  const homes = sharedDirectory(directory, homesPath);
  const isShared = profiles.some(({ shared }) => findShared(shared, homesPath) !== undefined);
  if (!isShared && !existsSync(homes)) return [];
  if (lstatSync(homes, { throwIfNoEntry: false }) === undefined) return [];
  const inUse = new Set(users.flatMap(({ home }) => (home.startsWith(`${homesPath}/`) ? [home.split('/')[2]] : [])));
  return readdirSync(homes)
    .filter((name) => !inUse.has(name) && !name.startsWith('.'))
    .sort()
    .flatMap((name) => {
      const stat = lstatSync(join(homes, name), { throwIfNoEntry: false });
      return stat?.isDirectory() === true && stat.uid !== 0 ? [{ name, uid: stat.uid }] : [];
    });
}
