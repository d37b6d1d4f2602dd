// Finds the parts of a farm that its administrator has moved elsewhere and replaced by symlinks. A backup must follow
// them, and the service must be allowed to write there.
import { existsSync, lstatSync, readdirSync, readlinkSync, realpathSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isWithin } from '../../base/files/paths.ts';
import type { Farm } from '../farm.ts';

/** A symlink that points outside the farm directory. */
export interface Link {
  /** Relative to the farm directory. */
  readonly path: string;
  readonly target: string;
  /**
   * `followed`: the target is backed up. `broken`: it should be, but is missing. `kept`: only the symlink is backed up.
   */
  readonly kind: 'followed' | 'broken' | 'kept';
  /** True if it replaces a directory that may be on another disk. */
  readonly isPart: boolean;
}

type Layout = Pick<Farm, 'directory' | 'profiles'>;

/** Farm directories that may be relocated, in addition to shared paths. */
const movable = /^(batch|state|state\/private(\/[^/]+)?|(images|overlays|shared|uploads)(\/[^/]+)?)$/;
/** Directories searched for symlinks, in addition to the ancestors of shared paths. */
const searched: readonly string[] = ['images', 'overlays', 'shared', 'state', 'state/private', 'uploads'];

/** Returns the farm-relative shared paths, excluding nested ones. */
export function outerSharedPaths({ profiles }: Layout): readonly string[] {
  const paths = [...new Set(profiles.flatMap(({ shared }) => shared.map(({ path }) => join('shared', path))))];
  return paths.filter((path) => !paths.some((other) => isWithin(dirname(path), other)));
}

/**
 * Returns the symlinks that point outside the farm. Does not descend into shared paths, where users control the
 * symlinks.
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

/** Lists a directory's valid UTF-8 names; others cannot be passed as arguments. */
export function namesIn(directory: string): readonly string[] {
  return readdirSync(directory).filter((name) => !name.includes('\uFFFD'));
}
