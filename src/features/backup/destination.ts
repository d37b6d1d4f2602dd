// Opens the directory into which a path is restored. Users can put a symlink anywhere in a shared path at any time, so
// directories are held by descriptors.
import {
  closeSync,
  constants,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readlinkSync,
  realpathSync,
  rmdirSync,
  statSync,
} from 'node:fs';
import { join } from 'node:path';
import { FarmError, unlessGone } from '../../base/errors.ts';
import { isWithin } from '../../base/files/paths.ts';
import { removeTree } from '../../base/files/remove-tree.ts';
import { outerSharedPaths } from '../../config/disks/links.ts';
import type { Farm } from '../../config/farm.ts';

/** O_PATH of open(2), which Node.js does not export. Needs no read permission. */
const pathOnly = 0o10000000;

export interface OpenDirectory {
  /** A path to this directory that survives renames and also works in child processes. */
  readonly path: string;
  readonly close: () => void;
}

function openDirectory(path: string, flags = constants.O_NOFOLLOW): OpenDirectory {
  const fd = openSync(path, pathOnly | constants.O_DIRECTORY | flags);
  return { path: `${realpathSync('/proc/self')}/fd/${fd}`, close: () => closeSync(fd) };
}

/** Returns the real paths of user-writable directories: current and former shared paths. */
function userDirectories(farm: Pick<Farm, 'directory' | 'profiles'>): readonly string[] {
  const shared = outerSharedPaths(farm);
  const present = unlessGone(() => readdirSync(join(farm.directory, 'shared'))) ?? [];
  const former = present
    .map((name) => join('shared', name))
    .filter((path) => !shared.some((one) => isWithin(one, path)));
  return [...shared, ...former]
    .map((path) => join(farm.directory, path))
    .filter((path) => existsSync(path))
    .map((path) => realpathSync(path));
}

/**
 * Opens the deepest existing ancestor of the absolute path `to`, and returns it with the remaining components.
 * `makeParents` creates missing directories. Throws `restore.link`, `restore.there`.
 */
export function openExistingAncestor(
  farm: Pick<Farm, 'directory' | 'profiles'>,
  to: string,
  makeParents: boolean,
): { parent: OpenDirectory; missing: readonly string[] } {
  const ofUsers = userDirectories(farm);
  const names = to.split('/').filter((name) => name !== '');
  let parent = openDirectory('/');
  try {
    for (const [index, name] of names.entries()) {
      const entry = join(parent.path, name);
      const shown = join('/', ...names.slice(0, index + 1));
      const stat = lstatSync(entry, { throwIfNoEntry: false });
      const isLast = index === names.length - 1;
      if (stat === undefined && (isLast || !makeParents)) return { parent, missing: names.slice(index) };
      if (isLast) break;
      const isLink = stat?.isSymbolicLink() === true;
      if (isLink && ofUsers.some((directory) => isWithin(readlinkSync(parent.path), directory))) {
        throw new FarmError(
          'restore.link',
          `${shown} is a symlink in a shared path, and is not followed`,
          otherDestinationHint,
        );
      }
      if (isLink && !existsSync(entry)) {
        throw new FarmError(
          'restore.link',
          `${shown} is a symlink to ${readlinkSync(entry)}, which is missing`,
          `mount its disk, or ${otherDestinationHint}`,
        );
      }
      if (stat === undefined) mkdirSync(entry);
      else if (!statSync(entry).isDirectory()) throw pathExistsError(shown);
      const next = openDirectory(entry, isLink ? 0 : constants.O_NOFOLLOW);
      parent.close();
      parent = next;
    }
    throw pathExistsError(to);
  } catch (error) {
    parent.close();
    throw error;
  }
}

const otherDestinationHint = 'move it away first, or name another place: --to DIR';

export function pathExistsError(path: string): FarmError {
  return new FarmError('restore.there', `${path} already exists`, otherDestinationHint);
}

/**
 * Makes a directory in `parent` that no other user can change, and returns a path in it. `close` removes both. Throws
 * `restore.unsafe`.
 */
export function openStage(parent: OpenDirectory, prefix: string): OpenDirectory {
  const entry = mkdtempSync(join(parent.path, prefix));
  const stage = openDirectory(entry);
  const path = join(stage.path, 'files');
  try {
    // The owner of `parent` may have put another directory in its place.
    const { uid, mode } = statSync(stage.path);
    if (uid !== process.geteuid?.() || (mode & 0o022) !== 0) {
      throw new FarmError(
        'restore.unsafe',
        `another user can change ${readlinkSync(stage.path)}`,
        'name a place on a local disk: --to DIR',
      );
    }
    mkdirSync(path, { mode: 0o700 });
  } catch (error) {
    stage.close();
    throw error;
  }
  const close = (): void => {
    // biome-ignore lint/plugin/recursiveDeletion: the same call has created it
    removeTree(path);
    stage.close();
    unlessGone(() => rmdirSync(entry));
  };
  return { path, close };
}
