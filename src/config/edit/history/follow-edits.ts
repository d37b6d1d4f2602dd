// Compares a farm.yaml that the server has read with the history of accounts, since people edit that file too.
import { join } from 'node:path';
import { errorMessage, FarmError, systemCode } from '../../../base/errors.ts';
import { parseFarm } from '../../config.ts';
import { configFile } from '../../directory.ts';
import type { Farm } from '../../farm.ts';
import { takeLock } from '../config-lock.ts';
import { editLockedConfig } from '../edit-config.ts';
import { changeUsers, passwordChange } from '../users-text.ts';
import { hideHashes } from './exposed-hashes.ts';
import { GivenIds, rememberIds } from './given-ids.ts';
import { PasswordHistory } from './password-history.ts';
import { type AccountReuse, reuseObstacle, withoutReusingAccounts } from './reuses.ts';

/**
 * Returns the farm with the passwords in force, and without the accounts that reuse a number or home.
 * `written` includes the server's accounts. With
 * `mayWrite`, it also brings the history and farm.yaml up to date. A failure becomes a warning, because nodes must
 * boot all the same.
 */
export function followEdits(
  written: Farm,
  mayWrite: boolean,
): { readonly farm: Farm; readonly reuses: readonly AccountReuse[]; readonly warnings: readonly string[] } {
  const warnings: string[] = [];
  let farm = written;
  let reuses: readonly AccountReuse[] = [];
  try {
    const ids = new GivenIds(farm.directory);
    reuses = ids.reuses(farm);
    warnings.push(...reuses.map((reuse) => reuseObstacle(reuse).message));
    const passwords = new PasswordHistory(farm.directory);
    const own = written.users.filter(({ isFromServer }) => !isFromServer);
    const outdated = own.filter((user) => passwords.isOutdated(user));
    for (const { name } of outdated)
      warnings.push(`${configFile} was saved with a former password of ${name}; the newer one stays in force`);
    farm = { ...written, users: written.users.map((user) => (user.isFromServer ? user : passwords.current(user))) };
    if (mayWrite && (outdated.length > 0 || ids.observe(farm) || passwords.observe(own))) update(written);
    if (mayWrite) hideHashes(farm);
  } catch (error) {
    if (systemCode(error) === undefined) throw error;
    const hint = error instanceof FarmError ? error.hint : "check the permissions and the disk of the farm's directory";
    warnings.push(`the history of accounts cannot be kept: ${errorMessage(error)}; ${hint}`);
  }
  return { farm: withoutReusingAccounts(farm, reuses), reuses, warnings };
}

function update(written: Farm): void {
  const { directory } = written;
  using lock = takeLock(join(directory, `${configFile}.lock`));
  // The holder is about to change farm.yaml, which the server then reads again.
  if (lock.holder !== undefined) return;
  const passwords = new PasswordHistory(directory);
  const { farm } = editLockedConfig(directory, (text) => {
    const changes = parseFarm(text, directory)
      .users.filter((user) => passwords.isOutdated(user))
      .map((user) => passwords.current(user))
      .map((user) => [user.name, passwordChange(user.password, user.mustChangePassword === true)] as const);
    return changes.length === 0 ? text : changeUsers(text, new Map(changes));
  });
  rememberIds(written);
  if (passwords.observe(farm.users)) passwords.save();
}
