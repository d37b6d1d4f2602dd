// Stores the parts of a farm that are symlinks to other places. By itself, restic would store only the symlinks. It can
// be led through the link of a directory that has entries. Any other target is copied into the state for the time of
// the backup, and a restore puts that copy in the link's place.
import { lstatSync, renameSync, unlinkSync } from 'node:fs';
import { join } from 'node:path';
import { listDirectory } from '../../base/files/list-directory.ts';
import { truePath } from '../../base/files/mounts.ts';
import { makeOwnedDirectory } from '../../base/files/owner.ts';
import { isWithin } from '../../base/files/paths.ts';
import { removeTree } from '../../base/files/remove-tree.ts';
import { failureOf, run } from '../../base/processes.ts';
import {
  backupDirectory,
  labDirectory,
  nodeLogsDirectory,
  standbyStore,
  swapDirectory,
} from '../../config/directory.ts';
import { type Link, linksOf, namesIn } from '../../config/disks/links.ts';
import type { Farm } from '../../config/farm.ts';
import { usedRepositories } from './last-backup.ts';
import { locationOf } from './repository.ts';
import type { Repository } from './restic.ts';

/**
 * How many entries of a symlinked directory to pass to restic. One is enough; the rest are spares in case it is deleted
 * first.
 */
const entriesNamed = 16;

/** Returns the links that concern a backup. One that merely leads to the farm's backups stays a link. */
export function linksToStore(
  farm: Pick<Farm, 'directory' | 'profiles' | 'backup'>,
  repository: Repository,
): readonly Link[] {
  const { directory, backup } = farm;
  const unstored = [swapDirectory, nodeLogsDirectory, labDirectory, standbyStore].map((place) => place(''));
  const configured = backup.to === undefined ? [] : [locationOf(backup.to, directory)];
  const places = [repository.location, ...configured, ...usedRepositories(directory)]
    .filter((location) => location.startsWith('local:'))
    .map((location) => truePath(location.slice('local:'.length)));
  const leadsToBackups = ({ path, isPart, target }: Link): boolean =>
    !isPart && !path.includes('/') && places.some((place) => isWithin(place, target));
  return linksOf(farm)
    .filter(({ path }) => !unstored.includes(path))
    .map((link) => (leadsToBackups(link) ? { ...link, kind: 'kept' } : link));
}

/** Returns a message for each part of the farm that a backup cannot reach through its link. */
export function unreachedParts(links: readonly Link[]): readonly string[] {
  return links.flatMap(({ path, target, kind, isPart }) => {
    if (kind === 'broken') return [`${path}: a symlink to ${target}, which is missing`];
    return kind === 'kept' && isPart ? [`${path}: a symlink to ${target}, which a backup cannot follow`] : [];
  });
}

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

/** The directory of the copies. Each has the farm-relative path of its link as its name, encoded as in a URL. */
export function copiesDirectory(farm: string): string {
  return join(backupDirectory(farm), 'linked');
}

/** Copies the targets of the links of kind `copied`. Returns a message for each that could not be read. */
export async function copyTargets(farm: string, links: readonly Link[]): Promise<readonly string[]> {
  removeCopiedTargets(farm);
  const unread: string[] = [];
  for (const { path, target } of links.filter(({ kind }) => kind === 'copied')) {
    makeOwnedDirectory(copiesDirectory(farm), 0o700);
    const copy = join(copiesDirectory(farm), encodeURIComponent(path));
    const failure = await failureOf(run('cp', ['--archive', '--reflink=auto', '--', target, copy]));
    if (failure === undefined) continue;
    unread.push(`${path}: ${failure.stderr.join('; ')}`);
    // biome-ignore lint/plugin/recursiveDeletion: the same call has created it
    removeTree(copy);
  }
  return unread;
}

export function removeCopiedTargets(farm: string): void {
  // biome-ignore lint/plugin/recursiveDeletion: it has exactly a name that farm gives in this place
  removeTree(copiesDirectory(farm));
}

/** Replaces the restored links in `stage` by the copies of their targets. */
export function installCopiedTargets(stage: string): void {
  for (const name of listDirectory(copiesDirectory(stage))) {
    const link = join(stage, decodeURIComponent(name));
    if (lstatSync(link, { throwIfNoEntry: false })?.isSymbolicLink() !== true) continue;
    unlinkSync(link);
    renameSync(join(copiesDirectory(stage), name), link);
  }
  removeCopiedTargets(stage);
}
