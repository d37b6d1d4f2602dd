// Lists the folders that a teacher can hand out, and those that she can collect.

import { unlessError } from '../../../base/errors.ts';
import type { UserAccount } from '../../../config/users/accounts.ts';
import { lstatAt } from '../../../vfs/disk/descriptors.ts';
import type { Handout, Handouts } from '../page/schemas.ts';
import { findFolders, subfolders } from './find-folders.ts';
import { type Lesson, unlessHomeless } from './lesson.ts';
import { pathText } from './report.ts';
import { below, maxEntries } from './source-folder.ts';

/** A pupil can make thousands of folders, so the list keeps those that most pupils have. */
const maxListed = 500;

/** A pupil's folder of one handout. */
interface Copy {
  readonly name: string;
  readonly uid: number;
  readonly createdMs: number;
}

/** `wanted` narrows the teacher's folders. */
export function listHandouts(lesson: Lesson, wanted: string): Handouts {
  const byName = new Map<string, Copy[]>();
  for (const copy of lesson.pupils.flatMap((pupil) => copiesOf(lesson, pupil)))
    byName.getOrInsert(copy.name, []).push(copy);
  const handedOut = [...byName]
    .map(([name, copies]) => describeHandout(lesson, name, copies))
    .sort((a, b) => b.pupils - a.pupils || b.at - a.at)
    .slice(0, maxListed)
    .sort((a, b) => b.at - a.at);
  const relative = lesson.relativePath(wanted);
  const folders = lesson.inHome(lesson.teacher, (home) => findFolders(home, relative));
  return { ...folders, handedOut, moreHandedOut: byName.size > maxListed };
}

/** A folder without receipts, such as one that a pupil has made, is as old as its oldest copy. */
function describeHandout(lesson: Lesson, name: string, copies: readonly Copy[]): Handout {
  const byUid = lesson.receipts.read(name);
  const receipts = copies.flatMap(({ uid }) => byUid[uid] ?? []);
  const oldestMs = Math.min(...copies.map(({ createdMs }) => createdMs));
  return {
    name: pathText([name]),
    pupils: copies.length,
    incomplete: receipts.filter(({ isComplete }) => !isComplete).length,
    at: receipts.length > 0 ? Math.max(...receipts.map(({ at }) => at)) : Math.max(0, Math.min(oldestMs, Date.now())),
  };
}

function copiesOf(lesson: Lesson, pupil: UserAccount): readonly Copy[] {
  const list = (fd: number): readonly Copy[] =>
    subfolders(fd, [], maxEntries).names.flatMap((name) => {
      const stat = lstatAt(fd, name);
      if (stat === undefined) return [];
      // Some file systems have no birth time, and a restore renews it.
      const createdMs = Math.min(Number(stat.birthtimeMs || stat.mtimeMs), Number(stat.mtimeMs));
      return { name, uid: pupil.uid, createdMs };
    });
  const inHome = (home: number) =>
    unlessError(['ENOENT', 'ENOTDIR'], () => below(home, lesson.handoutsPath(pupil), list));
  return unlessHomeless(() => lesson.inHome(pupil, inHome)) ?? [];
}
