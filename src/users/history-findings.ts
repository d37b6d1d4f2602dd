// `farm doctor` checks for readable password hashes, uids that were given twice, half-erased users and a damaged history.
import { join } from 'node:path';
import { errorMessage, FarmError, systemCode, unlessError } from '../base/errors.ts';
import { shellWord } from '../base/shell.ts';
import { configFile } from '../config/directory.ts';
import { erasingError, readErasures } from '../config/edit/history/erasures.ts';
import { exposesHashes } from '../config/edit/history/exposed-hashes.ts';
import { GivenIds } from '../config/edit/history/given-ids.ts';
import { PasswordHistory } from '../config/edit/history/password-history.ts';
import { reuseObstacle } from '../config/edit/history/reuses.ts';
import type { Farm } from '../config/farm.ts';
import { withAccounts } from '../config/users/server-account-files.ts';
import type { Finding } from '../doctor/finding.ts';

const warning = (message: string, hint: string): Finding => ({ check: 'accounts', state: 'warn', message, hint });

export function historyFindings(farm: Farm): readonly Finding[] {
  // Only its owner can read the history, which a farm without users need not have.
  if (farm.users.length === 0 && farm.usersFromServer === undefined)
    return checkHistory(() => unlessError(['EACCES'], () => erasureFindings(farm)) ?? []);
  const exposed = warning(
    'everybody on this server can read the hashes of the passwords',
    `give the file to the user who runs farm serve, and run: chmod o-r ${shellWord(join(farm.directory, configFile))}`,
  );
  return [...(exposesHashes(farm) ? [exposed] : []), ...checkHistory(() => recordFindings(farm))];
}

/** Returns the findings of `check`, or one that says why the history cannot be read. */
export function checkHistory(check: () => readonly Finding[]): readonly Finding[] {
  try {
    return check();
  } catch (error) {
    if (systemCode(error) === undefined) throw error;
    const hint = error instanceof FarmError ? error.hint : undefined;
    return [
      warning(`the history of accounts could not be checked: ${errorMessage(error)}`, hint ?? 'sudo farm doctor'),
    ];
  }
}

function erasureFindings({ directory }: Farm): readonly Finding[] {
  const erasures = readErasures(directory);
  if (erasures.length === 0) return [];
  const { message, hint = '' } = erasingError(erasures);
  return [warning(message, hint)];
}

function recordFindings(farm: Farm): readonly Finding[] {
  const passwords = new PasswordHistory(farm.directory);
  const outdated = farm.users.filter((user) => passwords.isOutdated(user));
  const reuses = new GivenIds(farm.directory).reuses(withAccounts(farm)).map(reuseObstacle);
  return [
    ...erasureFindings(farm),
    ...reuses.map(({ message, hint }) => warning(message, hint)),
    ...outdated.map(({ name }) =>
      warning(
        `${configFile} has a former password of ${name}, which is not in force`,
        `farm serve writes the newer one back; to set another, run: farm user passwd ${name}`,
      ),
    ),
  ];
}
