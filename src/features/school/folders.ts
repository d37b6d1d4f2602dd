// Brings the shared paths in line with the school in farm.yaml: archives leavers' homes, and gives each class a folder.

import { type BigIntStats, lstatSync, mkdirSync, renameSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import { systemCode, unlessError } from '../../base/errors.ts';
import { listDirectory } from '../../base/files/list-directory.ts';
import { sharedDirectory } from '../../config/directory.ts';
import {
  type ArchiveEntry,
  archivedEntries,
  archivePath,
  blocked,
  insideRootDirectory,
  moveToArchive,
  restoreFromArchive,
} from '../../users/archive.ts';
import { failureMessage, inSharedPath, inside, setOwnerAndSync } from '../../users/directory-fds.ts';
import { homesPath } from '../../users/homes.ts';
import { fdPath, lstatAt } from '../../vfs/disk/descriptors.ts';
import type { SchoolClass } from './classes.ts';
import { classesName, classFolder } from './classes.ts';
import type { LeaverHome } from './homes.ts';

export interface FoldersRequest {
  readonly directory: string;
  readonly leavers: readonly LeaverHome[];
  /** Empty unless /home is shared. */
  readonly classes: readonly SchoolClass[];
  /** The gids of all groups. Without them, no folder counts as that of a deleted class. */
  readonly gids?: readonly number[];
}

/** Paths are those on nodes. */
export interface FoldersArranged {
  readonly archived: readonly string[];
  readonly made: readonly string[];
  readonly failed: readonly { readonly path: string; readonly error: string }[];
}

/** Members read and add files, which get the class's group (setgid), and cannot remove each other's (sticky). */
const folderMode = 0o3770;
const stagingName = '.farm-new-class';

/** Continues after failures. */
export function arrangeFolders({ directory, leavers, classes, gids }: FoldersRequest): FoldersArranged {
  const archived: string[] = [];
  const made: string[] = [];
  const failed: FoldersArranged['failed'][number][] = [];
  const attempt = (shared: string, path: string, act: (top: number) => void): void => {
    try {
      inSharedPath(directory, shared, act);
    } catch (error) {
      if (systemCode(error) === undefined) throw error;
      failed.push({ path, error: failureMessage(error) });
    }
  };
  for (const home of leavers) {
    const path = `${home.shared}/${home.within}`;
    attempt(home.shared, path, (top) => {
      if (archiveHome(top, top, home.within.split('/'), home)) archived.push(path);
    });
  }
  const inClasses = (path: string, act: (top: number, parent: number) => void): void =>
    attempt(homesPath, path, (top) =>
      insideRootDirectory({ parent: top, name: classesName }, 0o755, (parent) => act(top, parent)),
    );
  // Folders may change places, so all of them go to the archive before any comes back.
  const classesPath = join(homesPath, classesName);
  const places = unlessError(['ENOTDIR'], () => listDirectory(sharedDirectory(directory, classesPath))) ?? [];
  const isMisplaced = misplacedFinder(classes, gids);
  for (const name of places.filter((each) => each.startsWith('class') || classes.some(({ group }) => group === each))) {
    const path = join(classesPath, name);
    inClasses(path, (top, parent) => {
      const stat = lstatAt(parent, name);
      if (stat === undefined || !isClassFolder(stat) || !isMisplaced(name, Number(stat.gid))) return;
      moveToArchive(top, { parent, name }, { section: classesName, name, id: Number(stat.gid) });
      archived.push(path);
    });
  }
  for (const each of classes) {
    const path = classFolder(each);
    if (failed.some((failure) => failure.path === path)) continue;
    inClasses(path, (top, parent) => {
      if (makeFolder(directory, top, parent, each)) made.push(path);
    });
  }
  return { archived, made, failed };
}

/** Returns false if there is no home. */
function archiveHome(top: number, parent: number, [name = '', ...rest]: readonly string[], home: LeaverHome): boolean {
  const stat = lstatAt(parent, name);
  if (stat === undefined) return false;
  if (rest.length > 0) return inside(parent, name, (fd) => archiveHome(top, fd, rest, home));
  if (!stat.isDirectory() || Number(stat.uid) !== home.uid)
    throw blocked(`the home is not a directory that uid ${home.uid} owns`);
  moveToArchive(top, { parent, name }, { section: 'homes', name: home.login, id: home.uid });
  return true;
}

function isClassFolder(stat: BigIntStats): boolean {
  return stat.isDirectory() && stat.uid === 0n && (stat.mode & 0o2000n) !== 0n && stat.gid !== 0n;
}

/** A folder is misplaced if its class has another gid, or is gone. That of a group which is no class stays. */
function misplacedFinder(
  classes: readonly SchoolClass[],
  gids: FoldersRequest['gids'],
): (name: string, gid: number) => boolean {
  const byGroup = new Map(classes.map(({ group, gid }) => [group, gid]));
  const plainGids = new Set(gids);
  for (const { gid } of classes) plainGids.delete(gid);
  return (name, gid) => (byGroup.has(name) ? byGroup.get(name) !== gid : gids !== undefined && !plainGids.has(gid));
}

/** Finds a folder under whatever name it had. Of several with that gid, the one archived last counts. */
function archivedFolder(directory: string, gid: number): ArchiveEntry | undefined {
  const timeOf = (entry: ArchiveEntry): number =>
    lstatSync(sharedDirectory(directory, join(homesPath, archivePath(entry)))).ctimeMs;
  return archivedEntries(directory, homesPath, classesName)
    .filter(({ id }) => id === gid)
    .sort((one, other) => timeOf(other) - timeOf(one))[0];
}

/** Creates the folder atomically, or takes it from the archive. Returns false if it exists. */
function makeFolder(directory: string, top: number, parent: number, { group, gid }: SchoolClass): boolean {
  const stat = lstatAt(parent, group);
  if (stat?.isDirectory() === true && Number(stat.gid) === gid) return false;
  if (stat !== undefined) throw blocked('it is not the folder of a class');
  const entry = archivedFolder(directory, gid);
  if (entry !== undefined && restoreFromArchive(top, entry, { parent, name: group })) return true;
  if (lstatAt(parent, stagingName) !== undefined) rmdirSync(fdPath(parent, stagingName));
  mkdirSync(fdPath(parent, stagingName), 0o700);
  inside(parent, stagingName, (fd) => setOwnerAndSync(fd, { uid: 0, gid }, folderMode));
  renameSync(fdPath(parent, stagingName), fdPath(parent, group));
  return true;
}
