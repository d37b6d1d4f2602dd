// Finds logged-in users by console ownership (login(1)) and logind's directories in /run/user.

import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { unlessError } from '../../base/errors.ts';
import { maxReportedUsers } from '../../cluster/messages/server/report.ts';
import { isPersonUid } from '../../cluster/user-ids.ts';

const consoles = ['tty1', 'tty2', 'tty3', 'tty4', 'tty5', 'tty6', 'tty7', 'ttyS0'];

/** Returns the uids in ascending order. */
export function loggedInUids(devices = '/dev', sessions = '/run/user'): readonly number[] {
  return regularUsers([...consoleOwners(devices), ...sessionOwners(sessions)]);
}

/** Leaves out those who came only over the network. Otherwise a task that ssh starts would make its node refuse work. */
export function seatedUids(
  devices = '/dev',
  sessions = '/run/user',
  records = '/run/systemd/users',
): readonly number[] {
  const seated = sessionOwners(sessions).filter((uid) => !lacksSeat(`${records}/${uid}`));
  return regularUsers([...consoleOwners(devices), ...seated]);
}

/** Reads logind's record of a user, as sd_uid_get_seats(3) does. */
function lacksSeat(path: string): boolean {
  const record = unlessError(['ENOENT'], () => readFileSync(path, 'latin1'));
  return record !== undefined && !/^SEATS=\S/m.test(record);
}

function consoleOwners(devices: string): readonly number[] {
  return consoles.map((name) => statSync(`${devices}/${name}`, { throwIfNoEntry: false })?.uid ?? 0);
}

function sessionOwners(sessions: string): readonly number[] {
  return existsSync(sessions) ? readdirSync(sessions).map(Number) : [];
}

function regularUsers(uids: readonly number[]): readonly number[] {
  return [...new Set(uids)]
    .filter(isPersonUid)
    .sort((one, other) => one - other)
    .slice(0, maxReportedUsers);
}
