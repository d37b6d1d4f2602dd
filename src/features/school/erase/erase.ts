// Erases leavers: their files first and their records last, so that an interrupted run can be repeated.

import { FarmError } from '../../../base/errors.ts';
import { printable } from '../../../base/printable.ts';
import { parseFarm } from '../../../config/config.ts';
import { privateDirectory } from '../../../config/directory.ts';
import { editConfig } from '../../../config/edit/edit-config.ts';
import { editAccounts } from '../../../config/edit/history/edit-accounts.ts';
import { beginErasures, endErasures, erasingError, readErasures } from '../../../config/edit/history/erasures.ts';
import { GivenIds, rememberIds } from '../../../config/edit/history/given-ids.ts';
import { PasswordHistory } from '../../../config/edit/history/password-history.ts';
import { removeUsers } from '../../../config/edit/users-text.ts';
import type { Farm } from '../../../config/farm.ts';
import { privateTrees } from '../../../roots/private-directories.ts';
import { readJournaled } from '../../../vfs/private/read-private.ts';
import { forgetReceipts } from '../handouts/receipts.ts';
import { ImportLog } from '../history/import-log.ts';
import { deleteFiles } from './leaver-files.ts';
import { chooseLeavers, type Leaver } from './leavers.ts';
import { deleteMentions } from './mentions.ts';

/** Reads all that `erase` changes besides the files, and throws what it would throw after deleting those. */
export async function checkRecords(farm: Farm, leavers: readonly Leaver[]): Promise<void> {
  const { directory } = farm;
  const logins = leavers.filter(({ left }) => left !== undefined).map(({ name }) => name);
  await editAccounts(directory, (text) => withoutAccounts(text, logins), true);
  await forgetReceipts(directory, new Set(leavers.map(({ uid }) => uid)), true);
  new PasswordHistory(directory);
  const log = new ImportLog(farm);
  for (const entry of log.list()) log.read(entry);
}

/** Returns the directories that stay. Throws `users.erasing`, and the errors of `chooseLeavers` and `deleteFiles`. */
export async function erase(farm: Farm, leavers: readonly Leaver[]): Promise<readonly string[]> {
  const { directory } = farm;
  const uids = new Set(leavers.map(({ uid }) => uid));
  await underConfigLock(directory, (now) => {
    // An import or an undo may have brought somebody back since they were chosen. From here on, they refuse to.
    const names = leavers.map(({ name }) => name);
    const still = new Set(chooseLeavers(now, names).map(({ uid }) => uid));
    if (leavers.some(({ uid }) => !still.has(uid)))
      throw new FarmError('config.busy', 'the accounts have changed meanwhile', 'nothing was erased; try again');
    beginErasures(directory, leavers);
  });
  await forgetReceipts(directory, uids);
  await deleteMentions(farm, leavers);
  const kept = await deleteFiles(farm, leavers);
  const remove = (text: string): string => {
    const users = parseFarm(text, directory).users.filter(({ uid }) => uids.has(uid));
    const openedByHand = readErasures(directory).filter((each) =>
      users.some(({ uid, hasLeft }) => uid === each.uid && !hasLeft),
    );
    if (openedByHand.length > 0) throw erasingError(openedByHand);
    return withoutAccounts(
      text,
      users.map(({ name }) => name),
    );
  };
  await editAccounts(directory, remove, false, (write, edited) => {
    const before = parseFarm(edited.before, directory);
    rememberIds(before);
    new ImportLog(before).forget(uids);
    const passwords = new PasswordHistory(directory);
    passwords.forget(uids);
    passwords.save();
    write();
    const ids = new GivenIds(directory);
    ids.forgetLogins(uids);
    ids.save();
    endErasures(directory, leavers);
  });
  return kept;
}

/** Gives up interrupted runs, so that the accounts can be opened again. Throws `users.erasing`. */
export async function cancelErasing(directory: string, logins: readonly string[]): Promise<void> {
  await underConfigLock(directory, () => {
    const erasures = readErasures(directory).filter(({ name }) => logins.includes(name));
    const other = logins.find((login) => !erasures.some(({ name }) => name === login));
    if (other !== undefined)
      throw new FarmError('users.erasing', `${printable(other)} is not half erased`, 'farm doctor names those who are');
    endErasures(directory, erasures);
  });
}

async function underConfigLock(directory: string, act: (farm: Farm) => void): Promise<void> {
  await editConfig(
    directory,
    (text) => text,
    false,
    (_write, { farm }) => act(farm),
  );
}

function withoutAccounts(text: string, logins: readonly string[]): string {
  return logins.length === 0 ? text : removeUsers(text, logins);
}

/** Returns the nodes whose private trees have files of the leavers. Only a node itself can delete single ones. */
export function nodesWithFiles({ directory }: Farm, leavers: readonly Leaver[]): readonly string[] {
  const uids = new Set(leavers.map(({ uid }) => uid));
  return privateTrees(directory).filter((node) => {
    const { objects } = readJournaled(privateDirectory(directory, node));
    return Iterator.from(objects.values()).some(({ uid }) => uids.has(uid));
  });
}
