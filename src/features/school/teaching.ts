// Decides who teaches whom, and so whose files and passwords a teacher may reach.

import { FarmError } from '../../base/errors.ts';
import { didYouMean } from '../../base/validation-errors.ts';
import type { Farm } from '../../config/farm.ts';
import { isOpenAccount } from '../../config/users/account-status.ts';
import type { UserAccount } from '../../config/users/accounts.ts';
import { attendedClasses, classKey, type SchoolClass } from './classes.ts';

/** Debian's groups whose members can become root, or read what only root should. */
const privilegedGroups: ReadonlySet<string> = new Set([
  'adm',
  'admin',
  'disk',
  'docker',
  'incus-admin',
  'libvirt',
  'lxd',
  'root',
  'shadow',
  'staff',
  'sudo',
  'wheel',
]);

export function isTeacher({ school }: UserAccount): boolean {
  return school?.left === undefined && (school?.teaches?.length ?? 0) > 0;
}

export function teaches(user: UserAccount, className: string): boolean {
  return isTeacher(user) && user.school?.teaches?.some((name) => classKey(name) === classKey(className)) === true;
}

/** Returns the user's class, unless the user has left. */
export function classOf({ school }: UserAccount): string | undefined {
  return school?.left === undefined ? school?.className : undefined;
}

/** Returns the pupils of each class, by `classKey`. */
export function pupilsByClass(users: readonly UserAccount[]): ReadonlyMap<string, readonly UserAccount[]> {
  const classes = new Map<string, UserAccount[]>();
  for (const user of users) {
    for (const key of new Set(attendedClasses(user.school).map(classKey))) {
      const pupils = classes.getOrInsert(key, []);
      pupils.push(user);
    }
  }
  return classes;
}

/** Whoever sets a password can log in with it, so this excludes accounts with more rights than a pupil's. */
export function isResettable(user: UserAccount, nowMs: number): boolean {
  return (
    attendedClasses(user.school).length > 0 &&
    isOpenAccount(user, nowMs) &&
    !isTeacher(user) &&
    !user.groups.some((group) => privilegedGroups.has(group))
  );
}

/** Throws `FarmError` `users.no-class`. */
export function classNamed({ classes }: Pick<Farm, 'classes'>, wanted: string): SchoolClass {
  const found = classes.find(({ name }) => classKey(name) === classKey(wanted));
  if (found !== undefined) return found;
  const names = classes.map(({ name }) => name);
  const message = `there is no class ${wanted}${didYouMean(wanted, names)}`.replace(/[\p{Cc}\p{Cf}]/gu, '?');
  throw new FarmError('users.no-class', message, 'farm user classes shows all; nothing was changed');
}

/** The most groups in an AUTH_SYS credential (RFC 5531, appendix A). The user's own group is one of them. */
const maxNfsGroups = 16;

export function groupLimitNotes(users: readonly UserAccount[]): readonly string[] {
  return users
    .filter(({ groups }) => groups.length >= maxNfsGroups)
    .map(
      ({ name }) =>
        `${name} cannot open the folders of all these classes, because NFS allows a user only ${maxNfsGroups} groups`,
    );
}
