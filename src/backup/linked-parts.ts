// Finds the parts of a farm that its administrator has moved elsewhere and replaced by symlinks. restic by itself would
// store only the symlinks.
import { existsSync, lstatSync, readdirSync, readlinkSync, realpathSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Farm } from '../farm/config/farm.ts';

/** A symlink that leads out of the farm's directory. */
export interface Link {
  /** Path from the farm's directory. */
  readonly path: string;
  readonly target: string;
  /**
   * `followed`: the backup has the files of the target. `broken`: it should have them, but the target is missing.
   * `kept`: it has only the symlink.
   */
  readonly kind: 'followed' | 'broken' | 'kept';
  /** True if it stands for a directory that may be on another disk. */
  readonly isPart: boolean;
}

type Layout = Pick<Farm, 'directory' | 'profiles'>;

/** The directories of a farm that may be elsewhere, besides the shared paths. */
const movable = /^(batch|state|state\/private(\/[^/]+)?|(images|overlays|shared|uploads)(\/[^/]+)?)$/;
/** Directories searched for symlinks, in addition to the ancestors of shared paths. */
const searched: readonly string[] = ['images', 'overlays', 'shared', 'state', 'state/private', 'uploads'];

/** Returns true if `path` is `directory` or lies below it. No symlink is resolved. */
export function isWithin(path: string, directory: string): boolean {
  return path === directory || path.startsWith(join(directory, '/'));
}

/** Returns the farm-relative shared paths, excluding nested ones. */
export function outerSharedPaths({ profiles }: Layout): readonly string[] {
  const paths = [...new Set(profiles.flatMap(({ shared }) => shared.map(({ path }) => join('shared', path))))];
  return paths.filter((path) => !paths.some((other) => isWithin(dirname(path), other)));
}

/**
 * Returns the symlinks that lead out of the farm. It never looks into a shared path, because users make the symlinks
 * there.
 */
export function linksOf(farm: Layout): readonly Link[] {
  const top = realpathSync(farm.directory);
  const shared = outerSharedPaths(farm);
  const linkAt = (path: string): readonly Link[] => {
    const place = join(top, path);
    if (lstatSync(place, { throwIfNoEntry: false })?.isSymbolicLink() !== true) return [];
    const isPart = movable.test(path) || shared.some((one) => isWithin(one, path));
    if (!existsSync(place)) return isPart ? [{ path, target: readlinkSync(place), kind: 'broken', isPart }] : [];
    const target = realpathSync(place);
    if (isWithin(target, top)) return [];
    const isFollowed = isPart && statSync(target).isDirectory() && !isWithin(top, target) && namesIn(target).length > 0;
    return [{ path, target, kind: isFollowed ? 'followed' : 'kept', isPart }];
  };
  const linksIn = (directory: string): readonly Link[] =>
    readdirSync(join(top, directory)).flatMap((name) => {
      const path = join(directory, name);
      const links = linkAt(path);
      const isSearched = searched.includes(path) || shared.some((one) => isWithin(dirname(one), path));
      const isOpen =
        isSearched && links.every(({ kind }) => kind === 'followed') && statSync(join(top, path)).isDirectory();
      return isOpen ? [...links, ...linksIn(path)] : links;
    });
  return linksIn('');
}

/** Returns the names in a directory that a command line can carry: those in UTF-8. */
function namesIn(directory: string): readonly string[] {
  return readdirSync(directory).filter((name) => !name.includes('\uFFFD'));
}

/**
 * Number of entries of a linked directory that are named. One is enough; the others are there in case it is removed
 * before restic starts.
 */
const entriesNamed = 16;

/**
 * Returns further targets for `restic backup`. restic stores a symlink as a directory, with all its entries, if a
 * target lies below it.
 */
export function targetsBelow({ path, target }: Link, isExcluded: (path: string) => boolean): readonly string[] {
  return namesIn(target)
    .map((name) => join(path, name))
    .filter((below) => !isExcluded(below))
    .slice(0, entriesNamed);
}
