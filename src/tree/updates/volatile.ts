// The paths that every system rewrites as it runs. A node keeps its versions of them, and they are never conflicts.
import { isAtOrBelow } from '../private/root.ts';
import { isDiscardedPath } from './restore.ts';

const volatilePaths = [
  '/run',
  '/tmp',
  '/var/backups',
  '/var/cache',
  '/var/lib/apt/lists',
  '/var/lib/logrotate',
  '/var/lib/systemd/catalog',
  '/var/lib/systemd/random-seed',
  '/var/lib/systemd/timers',
  '/var/lib/systemd/timesync',
  '/var/log',
  '/var/tmp',
  '/etc/.updated',
  '/var/.updated',
];

/** Caches of programs, and the backups that useradd makes. */
const volatilePattern = /\/(__pycache__|\.cache)(\/|$)|^\/etc\/(passwd|shadow|group|gshadow|subuid|subgid)-$/;

export function isVolatile(path: string): boolean {
  return volatilePaths.some((top) => isAtOrBelow(path, top)) || volatilePattern.test(path) || isDiscardedPath(path);
}
