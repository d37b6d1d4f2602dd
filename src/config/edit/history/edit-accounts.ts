// Edits the accounts in farm.yaml together with their history.
import { FarmError } from '../../../base/errors.ts';
import { parseFarm } from '../../config.ts';
import type { Farm } from '../../farm.ts';
import { usersWithoutLogin } from '../../trust.ts';
import type { UserAccount } from '../../users/accounts.ts';
import { type Commit, type EditedConfig, editConfig } from '../edit-config.ts';
import { setPasswords } from '../users-text.ts';
import { refuseReopening } from './erasures.ts';
import { hideHashes } from './exposed-hashes.ts';
import { rememberIds } from './given-ids.ts';
import { PasswordHistory } from './password-history.ts';
import type { AccountReuse } from './reuses.ts';

/** Like `editConfig`. The ids are recorded first, so that a crash can waste one, but not give it twice. */
export async function editAccounts(
  directory: string,
  edit: (text: string) => string,
  dryRun = false,
  commit: Commit = (write) => write(),
): Promise<EditedConfig> {
  const result = await editConfig(directory, edit, dryRun, (write, edited) => {
    refuseReopening(edited);
    refuseLockout(edited);
    const writeWithIds = (): void => {
      rememberIds(edited.farm, isNewIn(edited));
      hideHashes(edited.farm);
      write();
    };
    commit(writeWithIds, edited);
  });
  if (dryRun) refuseLockout(result);
  return result;
}

/** Throws `users.no-password` if the edit adds an account that could not log in, or takes the password of one. */
function refuseLockout({ farm, before }: EditedConfig): void {
  const without = usersWithoutLogin(farm);
  if (without.length === 0) return;
  const known = new Set(
    parseFarm(before, farm.directory).users.flatMap(({ uid, password }) => (password === undefined ? uid : [])),
  );
  const names = without.flatMap(({ name, uid }) => (known.has(uid) ? [] : name));
  if (names.length === 0) return;
  throw new FarmError(
    'users.no-password',
    `the farm is ${farm.trust}, so only a password opens a user's files, and ${names.slice(0, 5).join(', ')}${names.length > 5 ? ' and others' : ''} would have none`,
    'nothing was changed; leave out --no-password, or put a password into the list; to close an account, write `locked: true` in farm.yaml',
  );
}

/** A command has checked the numbers that it gives. A reuse that was written by hand is not accepted. */
function isNewIn({ before, farm }: EditedConfig): (reuse: AccountReuse) => boolean {
  let earlier: Farm | undefined;
  return ({ of, name, id }) => {
    if (of === 'home') return false;
    earlier ??= parseFarm(before, farm.directory);
    return of === 'gid'
      ? !earlier.groups.some((group) => group.name === name && group.gid === id)
      : !earlier.users.some((user) => user.name === name && user.uid === id);
  };
}

type Hashes = ReadonlyMap<string, string | undefined>;

/** `choose` gets the users with the passwords in force, and returns new hashes by login. Throws as `setPasswords`. */
export function editPasswords(
  directory: string,
  choose: (users: readonly UserAccount[]) => Hashes,
  { mustChange = false, dryRun = false } = {},
): Promise<EditedConfig> {
  let former: Hashes = new Map();
  const edit = (text: string): string => {
    const history = new PasswordHistory(directory);
    const users = parseFarm(text, directory).users.map((user) => history.current(user));
    const hashes = choose(users);
    former = new Map(users.filter(({ name }) => hashes.has(name)).map(({ name, password }) => [name, password]));
    return setPasswords(text, hashes, mustChange);
  };
  return editAccounts(directory, edit, dryRun, (write, { farm }) => {
    const unchanged = new PasswordHistory(directory);
    const history = new PasswordHistory(directory);
    for (const user of farm.users) if (former.has(user.name)) history.replace(former.get(user.name), user);
    history.save();
    try {
      write();
    } catch (error) {
      unchanged.save(); // The user is told that the old password stays.
      throw error;
    }
  });
}
