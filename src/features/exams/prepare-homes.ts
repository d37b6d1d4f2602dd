// Makes the homes of an exam, each with the tasks. No node knows them yet, so plain paths are safe here.
import { chmodSync, copyFileSync, lchownSync, mkdirSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { FarmError } from '../../base/errors.ts';
import type { Farm } from '../../config/farm.ts';
import type { UserAccount } from '../../config/users/accounts.ts';
import { makeShared } from '../../roots/shared-origin.ts';
import { fdPath } from '../../vfs/disk/descriptors.ts';
import type { Components } from '../../vfs/disk/search.ts';
import { Lesson } from '../school/handouts/lesson.ts';
import { listFolder } from '../school/handouts/plan-handout.ts';
import { omissionTexts, pathText } from '../school/handouts/report.ts';
import { type Entry, reasonOf, SourceFolder, totalBytes } from '../school/handouts/source-folder.ts';
import { examDirectory, homeParts, removeHomes, syncAll } from './homes.ts';
import { examsPath } from './settings.ts';

/** The largest folder of tasks, as for a handout. */
const maxTaskBytes = 200 * 1024 ** 2;

const officeItems = [
  // Every minute, LibreOffice saves the document itself, and not only a copy for its recovery.
  ['Office.Recovery/AutoSave', 'Enabled', true],
  ['Office.Recovery/AutoSave', 'UserAutoSaveEnabled', true],
  ['Office.Recovery/AutoSave', 'TimeIntervall', 1],
  ['Office.Common/Misc', 'ShowTipOfTheDay', false],
  ['Office.Common/Misc', 'FirstRun', false],
].map(
  ([path, name, value]) =>
    `<item oor:path="/org.openoffice.${path}"><prop oor:name="${name}" oor:op="fuse"><value>${value}</value></prop></item>\n`,
);

/** The desktop shows the home itself, so a pupil sees the tasks and all that she has saved. */
const settingsFiles = {
  '.config/user-dirs.conf': 'enabled=False\n',
  '.config/user-dirs.dirs': ['DESKTOP', 'DOCUMENTS', 'DOWNLOAD'].map((name) => `XDG_${name}_DIR="$HOME/"\n`).join(''),
  '.config/libreoffice/4/user/registrymodifications.xcu': `<?xml version="1.0" encoding="UTF-8"?>
<oor:items xmlns:oor="http://openoffice.org/2001/registry">\n${officeItems.join('')}</oor:items>\n`,
};

export interface Preparation {
  readonly farm: Farm;
  readonly id: string;
  readonly teacher: string;
  readonly className: string;
  readonly folder: string;
  readonly pupils: readonly UserAccount[];
}

/** Returns the name of the folder. Throws `FarmError` `handout.*` and `exam.unprepared`, and then leaves nothing. */
export async function prepareHomes({ farm, id, teacher, className, folder, pupils }: Preparation): Promise<string> {
  const lesson = new Lesson(farm, teacher, className);
  const path = lesson.folderPath(folder);
  await makeShared(farm.directory, examsPath, undefined);
  try {
    lesson.inHome(lesson.teacher, (home) => {
      const source = new SourceFolder(home, path, lesson.teacher.uid);
      const entries = listTasks(source, path, lesson.diskRoom() / pupils.length);
      makeDirectory(examDirectory(farm.directory, id), 0o711);
      for (const pupil of pupils) makeHome(examDirectory(farm.directory, id, pupil.uid), pupil, source, entries);
    });
    syncAll(examDirectory(farm.directory, id));
    return pathText(path.slice(-1));
  } catch (error) {
    removeHomes({ directory: farm.directory, id, uids: pupils.map(({ uid }) => uid) });
    if (error instanceof FarmError) throw error;
    const message = `the pupils' homes cannot be made: ${reasonOf(error)}`;
    throw new FarmError('exam.unprepared', message, "check the server's disk; the exam has not started", error);
  }
}

/** An exam must not start with a task missing. */
function listTasks(source: SourceFolder, path: Components, roomEach: number): readonly Entry[] {
  const { entries, leftOut } = listFolder(source, pathText(path), false);
  if (leftOut.length > 0)
    throw new FarmError(
      'exam.unprepared',
      `some tasks cannot be copied: ${omissionTexts(leftOut).join('; ')}`,
      'put plain files in their place, or remove them',
    );
  if (totalBytes(entries) > maxTaskBytes)
    throw new FarmError('exam.unprepared', 'the tasks are larger than 200 MB', 'remove some files from the folder');
  if (totalBytes(entries) >= roomEach)
    throw new FarmError('exam.unprepared', "the server's disk is full", 'an administrator must free some space');
  return entries;
}

/** The umask must not narrow the mode. */
function makeDirectory(path: string | Buffer, mode: number): void {
  mkdirSync(path);
  chmodSync(path, mode);
}

function makeHome(top: string, { uid, gid }: UserAccount, source: SourceFolder, entries: readonly Entry[]): void {
  const made = new Set<string>();
  // The names of the tasks are bytes, held as Latin-1.
  const pathOf = (name: string): Buffer => Buffer.concat([Buffer.from(`${top}/`), Buffer.from(name, 'latin1')]);
  const add = (name: string, make: (path: Buffer) => void = (path) => makeDirectory(path, 0o700)): void => {
    if (made.has(name)) return;
    if (name.includes('/')) add(dirname(name));
    make(pathOf(name));
    lchownSync(pathOf(name), uid, gid);
    made.add(name);
  };
  makeDirectory(top, 0o711);
  for (const part of homeParts) add(part);
  for (const [name, text] of Object.entries(settingsFiles)) add(`home/${name}`, (path) => writeFileSync(path, text));
  for (const { path, isDirectory } of entries) {
    const copy = (target: Buffer): void =>
      source.read(path, (fd, { mode, mtimeMs }) => {
        copyFileSync(fdPath(fd), target);
        chmodSync(target, (mode & 0o100n) === 0n ? 0o644 : 0o755);
        // A file that is newer than the exam's start counts as the pupil's work.
        const seconds = Math.max(0, Math.min(Number(mtimeMs), Date.now() - 1000) / 1000);
        utimesSync(target, seconds, seconds);
      });
    add(['home', ...path].join('/'), isDirectory ? undefined : copy);
  }
}
