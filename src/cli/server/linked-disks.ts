// Finds where the service must be allowed to write outside the farm, because parts of the farm are links to other disks.
import { realpathSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { errorMessage, systemCode } from '../../base/errors.ts';
import { fstabPoints, mountPoints, truePath } from '../../base/files/mounts.ts';
import { isWithin } from '../../base/files/paths.ts';
import { printable } from '../../base/printable.ts';
import { nodeLogsDirectory, swapDirectory } from '../../config/directory.ts';
import { type Link, linksOf } from '../../config/disks/links.ts';
import type { Farm } from '../../config/farm.ts';
import { printWarnings } from '../print-warnings.ts';

/** Nobody replaces these while the server runs, and the service should not get all of one. */
const systemMounts: readonly string[] = [
  '/',
  '/boot',
  '/opt',
  '/root',
  '/run',
  '/tmp',
  '/usr',
  '/usr/local',
  '/var',
  '/var/lib',
  '/var/log',
];

/**
 * Returns the paths for ReadWritePaths=, and prints them, since the service's user may have made the links. `farm` has
 * its real path.
 */
export function linkedDisks(farm: Farm): readonly string[] {
  const paths = linkTargets(farm).flatMap(({ path, target }) => {
    // A unit cannot quote a line break.
    if (/\p{Cc}/u.test(target)) {
      const message = `the service cannot write behind ${printable(path)}, whose target has a control character`;
      printWarnings([{ message, hint: 'rename the target, and run this again' }]);
      return [];
    }
    const disk = diskOf(target, farm.directory);
    // Only a shared path justifies write access to everybody's home.
    const isWhole = disk !== undefined && (disk !== '/home' || isWithin(path, 'shared'));
    const writable = isWhole ? disk : target;
    process.stderr.write(`note: the service may also write to ${printable(writable)}, for ${printable(path)}\n`);
    // The unit must know that /home is meant, also where that is itself a link.
    return target === truePath('/home') ? [writable, '/home'] : writable;
  });
  return [...new Set(paths)];
}

/** Includes a link whose disk is absent now. */
function linkTargets(farm: Farm): readonly { readonly path: string; readonly target: string }[] {
  try {
    return linksOf(farm)
      .filter((link) => isWritten(farm.directory, link))
      .map(({ path, target }) => ({
        path,
        target: resolve(realpathSync(dirname(join(farm.directory, path))), target),
      }));
  } catch (error) {
    if (systemCode(error) === undefined) throw error;
    const message = `the farm cannot be searched for links to other disks: ${errorMessage(error)}`;
    printWarnings([{ message, hint: 'if it has such links, run this again as root, while all its disks work' }]);
    return [];
  }
}

/** The server only reads overlays and recipes, which are often links into a repository. */
function isWritten(farm: string, { path, isPart, kind, target }: Link): boolean {
  if (isWithin(target, farm)) return false;
  if (isWithin(path, 'overlays') || (kind !== 'broken' && !statSync(target).isDirectory())) return false;
  return isPart || [nodeLogsDirectory(farm), swapDirectory(farm)].includes(join(farm, path));
}

/**
 * Returns the mount point of a disk that may be replaced under the running server. systemd bind-mounts any other
 * writable path onto itself, which would keep the old disk in the service, with every write that follows.
 */
function diskOf(target: string, farm: string): string | undefined {
  const [point] = [...mountPoints(), ...fstabPoints()]
    .filter((each) => isWithin(target, each))
    .toSorted((one, other) => other.length - one.length);
  return point === undefined || systemMounts.includes(point) || isWithin(farm, point) ? undefined : point;
}
