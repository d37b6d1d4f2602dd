// Finds the parts of a farm that its administrator has moved elsewhere and replaced by symlinks. A backup must follow
// them, and the service must be allowed to write there.
import { existsSync, lstatSync, readdirSync, readlinkSync, realpathSync, statSync } from 'node:fs';
import { dirname, isAbsolute, join, resolve } from 'node:path';
import { isWithin } from '../../base/files/paths.ts';
import type { Farm } from '../farm.ts';

/** A symlink that points outside the farm directory, or would in a copy of it. */
export interface Link {
  /** Relative to the farm directory. */
  readonly path: string;
  readonly target: string;
  /**
   * `followed`: the target is a directory with entries. `copied`: it is a file or an empty directory. `broken`: farm
   * needs it, but it is missing. `kept`: only the symlink can be backed up, as for a device or a parent of the farm.
   */
  readonly kind: 'followed' | 'copied' | 'broken' | 'kept';
  /** True if it replaces a directory that may be on another disk. */
  readonly isPart: boolean;
}

type Layout = Pick<Farm, 'directory' | 'profiles'>;

/** Farm directories that may be relocated, in addition to shared paths. */
const movable = /^(batch|state|state\/private(\/[^/]+)?|(images|overlays|shared|uploads)(\/[^/]+)?)$/;
/** Directories searched for symlinks, in addition to the ancestors of shared paths. */
const searched = /^(images(\/[^./][^/]*)?|overlays|shared|state(\/(private|accounts|shared))?|uploads)$/;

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
    const text = readlinkSync(place);
    if (!existsSync(place))
      return isPart || path === 'state/key' ? [{ path, target: text, kind: 'broken', isPart }] : [];
    const target = realpathSync(place);
    // A portable link leads to the same file wherever the farm is restored.
    const isPortable = !isAbsolute(text) && isWithin(target, top) && !join(dirname(path), text).startsWith('../');
    // An image's `current` and its like name a version, which may itself be a link.
    const isVersionName = dirname(dirname(path)) === 'images' && isBeside(place, text);
    if (isPortable || isVersionName) return [];
    return [{ path, target, kind: isWithin(top, target) ? 'kept' : kindOf(target), isPart }];
  };
  const linksIn = (directory: string): readonly Link[] =>
    readdirSync(join(top, directory)).flatMap((name) => {
      const path = join(directory, name);
      const links = linkAt(path);
      const isSearched = searched.test(path) || shared.some((one) => isWithin(dirname(one), path));
      const isOpen =
        isSearched &&
        links.every(({ kind }) => kind === 'followed') &&
        statSync(join(top, path), { throwIfNoEntry: false })?.isDirectory() === true;
      return isOpen ? [...links, ...linksIn(path)] : links;
    });
  return linksIn('');
}

function isBeside(link: string, text: string): boolean {
  return realpathSync(dirname(resolve(realpathSync(dirname(link)), text))) === realpathSync(dirname(link));
}

function kindOf(target: string): Link['kind'] {
  const stat = statSync(target);
  if (!stat.isDirectory()) return stat.isFile() ? 'copied' : 'kept';
  if (namesIn(target).length > 0) return 'followed';
  return readdirSync(target).length === 0 ? 'copied' : 'kept';
}

/** Lists a directory's valid UTF-8 names; others cannot be passed as arguments. */
export function namesIn(directory: string): readonly string[] {
  return readdirSync(directory).filter((name) => !name.includes('\uFFFD'));
}
