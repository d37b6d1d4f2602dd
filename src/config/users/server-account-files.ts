// Reads the server's passwd, group and shadow files for `users_from_server`. LDAP and NIS accounts are not included.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage, FarmError } from '../../base/errors.ts';
import type { Farm } from '../farm.ts';
import { type ServerAccounts, serverAccounts, withServerAccounts } from './server-accounts.ts';

export const accountsDirectory = '/etc';
export const accountFiles: readonly string[] = ['passwd', 'group', 'shadow'];

/**
 * Returns the server's accounts for nodes; undefined if farm.yaml has no `users_from_server`. Throws `FarmError`
 * `users.unreadable`.
 */
export function readServerAccounts(
  { usersFromServer: wanted }: Pick<Farm, 'usersFromServer'>,
  directory = accountsDirectory,
): ServerAccounts | undefined {
  if (wanted === undefined) return undefined;
  const read = (name: string): string => {
    const path = join(directory, name);
    try {
      return readFileSync(path, 'utf8');
    } catch (error) {
      const hint =
        name === 'shadow'
          ? 'run it as root or as a user in the group shadow; or, in a farm that is not sealed, leave out `passwords` of `users_from_server`'
          : 'make it readable';
      throw new FarmError('users.unreadable', `${path} cannot be read: ${errorMessage(error)}`, hint, error);
    }
  };
  const texts = { passwd: read('passwd'), group: read('group') };
  try {
    return serverAccounts(wanted, { ...texts, shadow: read('shadow') });
  } catch (error) {
    if (wanted.passwords || !(error instanceof FarmError)) throw error;
    // Without passwords, shadow only supplies lock and expiry status, so just warn.
    const found = serverAccounts(wanted, { ...texts, shadow: '' });
    if (found.users.length === 0) return found;
    const warning = `locked and expired accounts stay open to ssh keys on nodes: ${error.message}; run farm as root or in the group shadow, as a new unit of farm unit --user NAME does`;
    return { ...found, warnings: [...found.warnings, warning] };
  }
}

/**
 * Returns the farm with the `users_from_server` accounts added. Throws `FarmError` `users.conflict`,
 * `users.unreadable`.
 */
export function withAccounts(farm: Farm, directory = accountsDirectory): Farm {
  const found = readServerAccounts(farm, directory);
  return found === undefined ? farm : withServerAccounts(farm, found);
}
