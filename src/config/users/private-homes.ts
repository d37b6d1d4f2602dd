// Finds the homes that lie in a node's own root, because no shared path or mount has them. Pure.
import { isAtOrBelow } from '../../vfs/private/root.ts';
import type { Profile } from '../farm.ts';
import type { UserAccount } from './accounts.ts';

export function usersWithPrivateHomes(
  users: readonly UserAccount[],
  { shared, mounts }: Pick<Profile, 'shared' | 'mounts'>,
): readonly UserAccount[] {
  const elsewhere = [...shared.map(({ path }) => path), ...mounts.map(({ name }) => name)];
  return users.filter(({ home }) => !elsewhere.some((top) => isAtOrBelow(home, top)));
}
