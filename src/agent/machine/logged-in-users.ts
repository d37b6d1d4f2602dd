// Finds logged-in users by console ownership (login(1)) and logind's directories in /run/user.
import { existsSync, readdirSync, statSync } from 'node:fs';
import { maxReportedUsers } from '../../cluster/messages/server/report.ts';

const consoles = ['tty1', 'tty2', 'tty3', 'tty4', 'tty5', 'tty6', 'tty7', 'ttyS0'];
/** The range of regular users in login.defs(5). */
const [minUserUid, maxUserUid] = [1000, 60_000];

/** Returns the uids in ascending order. */
export function loggedInUids(devices = '/dev', sessions = '/run/user'): readonly number[] {
  const atConsoles = consoles.map((name) => statSync(`${devices}/${name}`, { throwIfNoEntry: false })?.uid ?? 0);
  const withSessions = existsSync(sessions) ? readdirSync(sessions).map(Number) : [];
  return [...new Set([...atConsoles, ...withSessions])]
    .filter((uid) => Number.isInteger(uid) && uid >= minUserUid && uid <= maxUserUid)
    .sort((one, other) => one - other)
    .slice(0, maxReportedUsers);
}
