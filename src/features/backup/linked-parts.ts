// Makes restic store the parts of a farm that are symlinks to other disks. By itself, it would store only the symlinks.
import { join } from 'node:path';
import { type Link, namesIn } from '../../config/disks/links.ts';

/**
 * How many entries of a symlinked directory to pass to restic. One is enough; the rest are spares in case it is deleted
 * first.
 */
const entriesNamed = 16;

/**
 * Returns extra targets for `restic backup`. Given a target beneath a symlink, restic stores the whole linked
 * directory.
 */
export function targetsBelow({ path, target }: Link, isExcluded: (path: string) => boolean): readonly string[] {
  return namesIn(target)
    .map((name) => join(path, name))
    .filter((below) => !isExcluded(below))
    .slice(0, entriesNamed);
}
