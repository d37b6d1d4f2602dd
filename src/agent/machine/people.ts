// Finds the people who are logged in on this machine: login(1) gives them their console, and logind a directory in /run/user.
import { existsSync, readdirSync, statSync } from 'node:fs';
import { peopleMax } from '../../cluster/messages/server/report.ts';

const consoles = ['tty1', 'tty2', 'tty3', 'tty4', 'tty5', 'tty6', 'tty7', 'ttyS0'];
/** User ids of people, as in login.defs(5); the others are those of root and of services. */
const [firstPerson, lastPerson] = [1000, 60_000];

/** Returns their user ids, ascending. */
export function loggedIn(devices = '/dev', sessions = '/run/user'): readonly number[] {
  const atConsoles = consoles.map((name) => statSync(`${devices}/${name}`, { throwIfNoEntry: false })?.uid ?? 0);
  const withSessions = existsSync(sessions) ? readdirSync(sessions).map(Number) : [];
  return [...new Set([...atConsoles, ...withSessions])]
    .filter((uid) => Number.isInteger(uid) && uid >= firstPerson && uid <= lastPerson)
    .sort((one, other) => one - other)
    .slice(0, peopleMax);
}
