// Chooses the leavers and removed users whom farm user erase deletes.
import { FarmError } from '../../../base/errors.ts';
import { printable } from '../../../base/printable.ts';
import { firstId, isReservedId } from '../../../cluster/user-ids.ts';
import { readErasures } from '../../../config/edit/history/erasures.ts';
import type { Farm } from '../../../config/farm.ts';
import { takenAccounts } from '../../../users/taken-accounts.ts';
import { isServerAccount, type OtherAccounts, otherAccounts, requireAccountDisks } from './other-accounts.ts';

export interface Leaver {
  readonly name: string;
  readonly uid: number;
  readonly home: string;
  readonly fullName?: string | undefined;
  /** Undefined for a user who was removed from farm.yaml. */
  readonly left?: string | undefined;
}

/** Returns those with these logins, and those who left before the day `leftBefore`. Throws `users.not-leaver`. */
export function chooseLeavers(farm: Farm, logins: readonly string[], leftBefore = ''): readonly Leaver[] {
  const taken = takenAccounts(farm);
  const leavers: Leaver[] = taken.users
    .filter(({ hasLeft }) => hasLeft)
    .map(({ name, uid, home, fullName, school }) => ({ name, uid, home, fullName, left: school?.left }));
  const present = new Set(taken.users.flatMap(({ name, uid }) => [name, uid]));
  const recorded = new Map([...taken.archived].map(([name, uid]) => [uid, name]));
  for (const [uid, name] of taken.given) if (name !== undefined && !taken.mirrored.has(uid)) recorded.set(uid, name);
  for (const { uid, name } of readErasures(farm.directory)) recorded.set(uid, name);
  // If the history lacks a removed user, only her home tells of her.
  const removed = new Map([...[...taken.left].map(([name, uid]) => [uid, name] as const), ...recorded]);
  for (const [uid, name] of removed) {
    const isSystem = uid < firstId || isReservedId(uid) || taken.imageNames.has(name);
    if (!isSystem && !present.has(uid) && !present.has(name)) leavers.push({ name, uid, home: `/home/${name}` });
  }
  const problems = logins
    .filter((login) => !leavers.some(({ name }) => name === login))
    .map((login) =>
      present.has(login) ? `${login} has not left` : `there is no leaver or removed user ${printable(login)}`,
    );
  if (problems.length > 0)
    throw new FarmError(
      'users.not-leaver',
      problems.join('\n'),
      'nothing was erased; to erase a present user, run farm user remove first',
    );
  const chosen = leavers.filter(({ name, left }) => logins.includes(name) || (left !== undefined && left < leftBefore));
  const isRecorded = ({ left, uid }: Leaver): boolean => left !== undefined || recorded.has(uid);
  if (!chosen.every(isRecorded)) requireAccountDisks(farm);
  const others = otherAccounts(farm);
  for (const leaver of chosen) requireGone(leaver, isRecorded(leaver), others);
  return chosen;
}

/** `isRecorded` says that farm.yaml has had this user. */
function requireGone({ name, uid }: Leaver, isRecorded: boolean, { files, unlisted }: OtherAccounts): void {
  const login = printable(name);
  const file = files.get(uid) ?? (!isRecorded && isServerAccount(name, uid) ? "the server's /etc/passwd" : undefined);
  if (file !== undefined)
    throw new FarmError(
      'users.not-leaver',
      `${login} has not left: ${printable(file)} has an account with uid ${uid}`,
      'nothing was erased; remove the account there first',
    );
  if (!isRecorded && unlisted !== undefined)
    throw new FarmError(
      'users.not-leaver',
      `farm has no record that ${login} has left, and nodes also get users from ${printable(unlisted)}`,
      `nothing was erased; if this user is gone, first run: farm user add ${login} --uid ${uid} --make-password && farm user remove ${login}`,
    );
}
