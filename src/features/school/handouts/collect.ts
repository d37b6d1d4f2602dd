// Copies a handed-out folder from each pupil into a new folder of the teacher. The pupils keep theirs.
// The folder gets its name last, so that a collection that was interrupted cannot pass for a whole one.

import { FarmError, systemCode } from '../../../base/errors.ts';
import { printable } from '../../../base/printable.ts';
import type { UserAccount } from '../../../config/users/accounts.ts';
import { minChargedBytes } from '../../../vfs/disk/owner-usage.ts';
import type { Components } from '../../../vfs/disk/search.ts';
import type { PupilReport, Report } from '../page/schemas.ts';
import { copyEntries, makePath } from './copy-folder.ts';
import type { TransferOptions } from './hand-out.ts';
import { givenName, withSuffix } from './handout-name.ts';
import { HomeWriter, withStaging } from './home-writer.ts';
import { type Lesson, unlessHomeless } from './lesson.ts';
import { problemsOf } from './outcome.ts';
import { failedReport, omissionTexts, pathText } from './report.ts';
import { type Listing, reasonOf, SourceFolder, totalBytes } from './source-folder.ts';

/** A collection may use this share of the teacher's free quota and of the free disk, so no pupil can fill either. */
const usableShare = 0.5;
/** Each line about a pupil begins with her login and a colon, by which farm user erase finds it. */
export const noteName = 'INCOMPLETE.txt';

interface Work extends Listing {
  readonly pupil: UserAccount;
  /** In her home. */
  readonly path: Components;
}

/** Throws `FarmError` `handout.folder`, `handout.no-room`, `handout.blocked`, `handout.incomplete`. */
export async function collect(options: TransferOptions): Promise<Report> {
  const { lesson, folder, charges } = options;
  const { teacher, schoolClass } = lesson;
  const given = lesson.folderPath(folder);
  const name = (given.length > 1 ? givenName(lesson, given) : undefined) ?? given.at(-1) ?? '';
  const usual = lesson.usualHandoutsPath();
  const found = lesson.pupils.map((pupil) =>
    findWork(lesson, pupil, [...(unlessHomeless(() => lesson.handoutsPath(pupil)) ?? usual), name]),
  );
  const works = found.filter((each) => 'pupil' in each);
  if (works.length === 0)
    throw new FarmError(
      'handout.folder',
      `no pupil of ${schoolClass.name} has the folder ${pathText([...usual, name])}`,
      'farm user handouts lists what can be collected',
    );
  const room = usableShare * Math.min(await lesson.quotaRoom(teacher), lesson.diskRoom());
  const parent = lesson.collectedPath();
  const directoryBytes = (parent.length + 1 + works.length) * minChargedBytes;
  if (room <= directoryBytes)
    throw new FarmError(
      'handout.no-room',
      `the quota of ${teacher.name} or the server's disk is full`,
      'delete some files, and collect again; the pupils still have theirs',
    );
  const collectInto = (home: number, staging: number): Report => {
    const writer = new HomeWriter(home, staging, teacher);
    try {
      makePath(home, writer, parent);
      const unfinished = (each: string): Components => [...parent, `${each}.incomplete`];
      const target = unfinished(
        claimName(withSuffix(name, ''), (each) => writer.addDirectory(unfinished(each), 0o700)),
      );
      const copied = copyFairly(works, room - directoryBytes, { ...options, writer, target });
      const pupils = found.flatMap((each) => ('pupil' in each ? (copied.get(each) ?? []) : each));
      const finished = finish(writer, target, name, pupils);
      return { folder: `${teacher.home}/${pathText([...parent, finished])}`, leftOut: [], pupils };
    } finally {
      charges.add(teacher.uid, writer.addedBytes);
    }
  };
  return lesson.inHomes((top) =>
    withStaging(top, (staging) => lesson.inHome(teacher, (home) => collectInto(home, staging))),
  );
}

function findWork(lesson: Lesson, pupil: UserAccount, path: Components): Work | PupilReport {
  try {
    return { pupil, path, ...lesson.inHome(pupil, (home) => new SourceFolder(home, path, pupil.uid).list()) };
  } catch (error) {
    const reason = systemCode(error) === 'ENOENT' ? 'there is no such folder' : reasonOf(error);
    return failedReport(pupil.name, `${pathText(path)}: ${reason}`);
  }
}

/** Returns the first of `name`, `name-2`, `name-3` and so on that `claim` gets. */
export function claimName(name: string, claim: (name: string) => boolean): string {
  for (let number = 1; ; number++) {
    const numbered = number === 1 ? name : withSuffix(name, `-${number}`);
    if (claim(numbered)) return numbered;
  }
}

/** Adds a note if a pupil's folder lacks files, and returns the collection's final name. */
function finish(writer: HomeWriter, target: Components, name: string, pupils: readonly PupilReport[]): string {
  const lines = pupils.flatMap((pupil) => problemsOf(pupil).map((problem) => printable(`${pupil.login}: ${problem}`)));
  try {
    if (pupils.some(({ leftOut }) => leftOut.length > 0))
      writer.addText([...target, noteName], `Not everything was collected.\n\n${lines.join('\n')}\n`);
    return claimName(name, (each) => writer.renameDirectory(target, each));
  } catch (error) {
    const message = `the collection in ${pathText(target)} could not be finished: ${reasonOf(error)}`;
    throw new FarmError('handout.incomplete', message, 'collect again; the pupils still have their files', error);
  }
}

interface Collection extends TransferOptions {
  readonly writer: HomeWriter;
  /** In the teacher's home. */
  readonly target: Components;
}

/** Each pupil gets an equal share of `room`. The smallest go first, and leave the rest of theirs to the others. */
function copyFairly(works: readonly Work[], room: number, collection: Collection): ReadonlyMap<Work, PupilReport> {
  const { lesson, maxBytes, writer } = collection;
  const reports = new Map<Work, PupilReport>();
  let remaining = room;
  for (const work of [...works].sort((a, b) => totalBytes(a.entries) - totalBytes(b.entries))) {
    const { pupil, path, entries } = work;
    const share = remaining / (works.length - reports.size);
    const target = [...collection.target, pupil.name];
    try {
      writer.addDirectory(target, 0o755);
      const { files, bytes, leftOut } = lesson.inHome(pupil, (home) =>
        copyEntries({
          source: new SourceFolder(home, path, pupil.uid),
          entries,
          writer,
          target,
          maxBytes: Math.min(maxBytes, share),
          tooLarge: share < maxBytes ? "too large for the teacher's free space" : 'too large',
          keepsExecutable: false,
        }),
      );
      remaining -= bytes;
      const omissions = omissionTexts([...work.leftOut, ...leftOut]);
      const outcome = omissions.length > 0 ? { failed: 'nothing was copied' } : { empty: true };
      reports.set(work, {
        login: pupil.name,
        copied: files.length,
        kept: 0,
        leftOut: omissions,
        ...(files.length === 0 && outcome),
      });
    } catch (error) {
      reports.set(work, failedReport(pupil.name, reasonOf(error)));
    }
  }
  return reports;
}
