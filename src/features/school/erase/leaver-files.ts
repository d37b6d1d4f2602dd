// Finds and deletes leavers' files in the shared paths. find(1) does the walking: it follows no symlink, not even one
// that a user puts in the way meanwhile, and it copes with any depth.
import { accessSync, constants, lstatSync, realpathSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { unlessError } from '../../../base/errors.ts';
import { isBelow, isWithin } from '../../../base/files/paths.ts';
import { mountedError, mountsWithin } from '../../../base/files/remove-tree.ts';
import { run } from '../../../base/processes.ts';
import { sharedDirectory } from '../../../config/directory.ts';
import { requireDisks } from '../../../config/disks/missing.ts';
import type { Farm } from '../../../config/farm.ts';
import { withAccounts } from '../../../config/users/server-account-files.ts';
import { archivedEntries, archivePath } from '../../../users/archive.ts';
import { homesPath } from '../../../users/homes.ts';
import { classesName } from '../classes.ts';
import { anyCollectedName } from '../handouts/folder-names.ts';
import type { Leaver } from './leavers.ts';

/** A file, or a directory with the number and size of the files to delete in it. The path is the one on nodes. */
export interface Place {
  readonly path: string;
  files: number;
  bytes: number;
}

/** Keeps the arguments of find within the kernel's limit. */
const batchSize = 200;

/** Throws `disk.missing`, `file.mounted`, `program.failed`, and EROFS or EACCES if a place cannot be deleted. */
export async function findFiles(farm: Farm, leavers: readonly Leaver[]): Promise<readonly Place[]> {
  const places: Place[] = [];
  for await (const { shared, output } of search(farm, leavers, ['-printf', '%y %s %P\\0'])) {
    for (const [, type, size, name = ''] of output.matchAll(/(.) (\d+) ([^\0]*)\0/g)) {
      const path = join(shared, name);
      const last = places.at(-1);
      const place = last !== undefined && isBelow(path, last.path) ? last : { path, files: 0, bytes: 0 };
      if (place !== last) places.push(place);
      if (type === 'd') continue;
      place.files++;
      place.bytes += Number(size);
    }
  }
  // Only find can reach a place whose path is too long.
  for (const { path } of places)
    unlessError(['ENOENT', 'ENOTDIR', 'ENAMETOOLONG'], () =>
      accessSync(sharedDirectory(farm.directory, dirname(path)), constants.W_OK),
    );
  return places.sort((one, other) => (one.path < other.path ? -1 : 1));
}

/** Returns the leavers' directories that stay, because other users have files in them. Throws as `findFiles`. */
export async function deleteFiles(farm: Farm, leavers: readonly Leaver[]): Promise<readonly string[]> {
  // biome-ignore lint/plugin/recursiveDeletion: `search` selects only files of these leavers
  const action = ['(', '-type', 'd', '!', '-empty', '-printf', '%P\\0', '-o', '-delete', ')'];
  const kept: string[] = [];
  for await (const { shared, output } of search(farm, leavers, action))
    for (const name of output.split('\0').slice(0, -1)) kept.push(join(shared, name));
  return kept;
}

async function* search(farm: Farm, leavers: readonly Leaver[], action: readonly string[]) {
  const uids = new Set(leavers.map(({ uid }) => uid));
  const otherHomes = withAccounts(farm).users.flatMap(({ uid, home }) => (uids.has(uid) ? [] : [home]));
  const statOf = (path: string) => lstatSync(sharedDirectory(farm.directory, path), { throwIfNoEntry: false });
  const hasOwnHome = ({ uid, home }: Leaver): boolean =>
    statOf(home)?.uid === uid && !otherHomes.some((other) => isWithin(other, home));
  for (const shared of sharedPaths(farm)) {
    for (let first = 0; first < leavers.length; first += batchSize) {
      const batch = leavers.slice(first, first + batchSize);
      const homes = batch.filter((leaver) => isBelow(leaver.home, shared) && hasOwnHome(leaver));
      const whole = wholeDirectories(
        farm,
        batch,
        homes.map(({ home }) => home.slice(shared.length + 1)),
      );
      refuseMountsIn(realpathSync(sharedDirectory(farm.directory, shared)), whole);
      const test = ['(', ...batch.flatMap(({ uid }) => ['-uid', String(uid), '-o']), '-regex', whole, ')'];
      yield { shared, output: String(await findIn(farm, shared, [...test, ...action])) };
    }
  }
}

/** Returns the shared paths that exist. Throws `disk.missing`. */
export function sharedPaths({ directory, profiles, nfs }: Farm): readonly string[] {
  const all = [...profiles.flatMap(({ shared }) => shared), ...(nfs.extraPaths ?? [])];
  const paths = [...new Set([homesPath, ...all.map(({ path }) => path)])];
  requireDisks(
    directory,
    paths.map((path) => sharedDirectory('', path)),
  );
  return paths.filter((path) => lstatSync(sharedDirectory(directory, path), { throwIfNoEntry: false }) !== undefined);
}

/** Runs find in a shared path. Throws `program.failed`. */
export function findIn({ directory }: Farm, shared: string, expression: readonly string[]): Promise<Buffer> {
  const args = ['.', '-mindepth', '1', '-ignore_readdir_race', '-regextype', 'posix-extended', ...expression];
  // In another locale, a name that is not UTF-8 would match no pattern.
  const env = { PATH: process.env['PATH'], LC_ALL: 'C' };
  return run('find', args, { cwd: sharedDirectory(directory, shared), env });
}

/** Other disks in a shared path are searched too, but only for what the leavers own. */
function refuseMountsIn(top: string, whole: string): void {
  const pattern = new RegExp(`^${whole}$`, 's');
  const point = mountsWithin(top).find((each) => pattern.test(`./${relative(top, each)}`));
  if (point !== undefined) throw mountedError(point);
}

/** Returns a pattern for what goes whoever owns it: the leavers' homes, and the work that teachers collected. */
function wholeDirectories(farm: Farm, leavers: readonly Leaver[], homes: readonly string[]): string {
  const anyOf = (texts: readonly string[]): string =>
    texts.map((text) => text.replace(/[.[\\(){*+?|^$]/g, '\\$&')).join('|');
  const archived = leavers.map(({ name, uid }) => archivePath({ section: 'homes', name, id: uid }));
  const former = archivedEntries(farm.directory, homesPath, classesName).map(({ name }) => name);
  const ownNames = [...farm.classes.map(({ group }) => group), ...former].filter(
    (group) => !group.startsWith('class-'),
  );
  const classes = `class-[^/]*|${anyOf(['class', ...ownNames])}`;
  const collected = `.+/${anyCollectedName}/(${classes})/[^/]+/(${anyOf(leavers.map(({ name }) => name))})`;
  return `\\./(${anyOf([...homes, ...archived])}|${collected})(/.*)?`;
}
