// Copies pupils' exam homes, with their checksums, into the teacher's home. Each copy is completed and synced where
// only root can reach it, and then gets its name. The teacher's quota is no limit here, since no work may be lost.
import { createHash } from 'node:crypto';
import { chmodSync, fchownSync, futimesSync, lchownSync, mkdirSync, openSync, readSync, writeFileSync } from 'node:fs';
import { FarmError } from '../../base/errors.ts';
import { openDescriptor } from '../../base/files/descriptor.ts';
import { sharedDirectory } from '../../config/directory.ts';
import type { Farm } from '../../config/farm.ts';
import { closing } from '../../users/directory-fds.ts';
import { homesPath } from '../../users/homes.ts';
import { fdPath } from '../../vfs/disk/descriptors.ts';
import { minChargedBytes } from '../../vfs/disk/owner-usage.ts';
import type { Components } from '../../vfs/disk/search.ts';
import { claimName } from '../school/handouts/collect.ts';
import { makePath } from '../school/handouts/copy-folder.ts';
import { withSuffix } from '../school/handouts/handout-name.ts';
import { HomeWriter, withStaging } from '../school/handouts/home-writer.ts';
import { Lesson } from '../school/handouts/lesson.ts';
import { omissionTexts, pathText } from '../school/handouts/report.ts';
import {
  copiedBytes,
  type Entry,
  type Omission,
  reasonOf,
  SourceFolder,
  totalBytes,
} from '../school/handouts/source-folder.ts';
import { examDirectory, homeParts, syncAll } from './homes.ts';
import type { Exam, Pupil, Work } from './schemas.ts';

/** The most that is copied of one pupil, who could make a file of any size in no time. The rest stays on the server. */
const maxPupilBytes = 2 * 1024 ** 3;
/** The longest path in a copy, which leaves room for its beginning within PATH_MAX. */
const maxPathBytes = 3500;
const maxListedFiles = 20;
const chunk = Buffer.allocUnsafe(256 * 1024);

export interface Collected {
  /** The exam's folder among the teacher's collections. */
  readonly collection: string;
  readonly outcomes: readonly Pick<Pupil, 'uid' | 'work' | 'failure'>[];
  /** The teacher, and the bytes that were added to her files. */
  readonly charge: { readonly uid: number; readonly bytes: number };
}

interface Copy {
  readonly files: { readonly path: Components; readonly bytes: number; readonly sha256: string }[];
  readonly leftOut: Omission[];
  /** As quotas count it. */
  charged: number;
}

/** Throws `FarmError` if the teacher's home takes nothing. The failure of one pupil is in the result. */
export function collectHomes({ farm, exam, pupils }: { farm: Farm; exam: Exam; pupils: readonly Pupil[] }): Collected {
  const lesson = new Lesson(farm, exam.teacher, exam.class);
  const { teacher } = lesson;
  const parent = lesson.collectedPath();
  const collectInto = (home: number, staging: number): Collected => {
    const writer = new HomeWriter(home, staging, teacher);
    makePath(home, writer, parent);
    const name = withSuffix(Buffer.from(exam.name).toString('latin1'), '');
    const collection = exam.collection ?? claimName(name, (each) => writer.addDirectory([...parent, each], 0o700));
    const target = [...parent, collection];
    makePath(home, writer, target);
    const copies = pupils.map((pupil) => {
      try {
        return { pupil, copy: stage(examDirectory(farm.directory, exam.id, pupil.uid), pupil, staging, lesson) };
      } catch (error) {
        return { pupil, failure: reasonOf(error) };
      }
    });
    syncAll(sharedDirectory(farm.directory, homesPath));
    const outcomes = copies.map(({ pupil: { uid, login }, copy, failure }) => {
      if (copy === undefined) return { uid, failure };
      const own = claimName(login, (each) => writer.addStaged([...target, each], String(uid), copy.charged));
      return { uid, work: workOf(copy, `${teacher.home}/${pathText([...target, own])}`) };
    });
    return { collection, outcomes, charge: { uid: teacher.uid, bytes: writer.addedBytes } };
  };
  return lesson.inHomes((top) =>
    withStaging(top, (staging) => lesson.inHome(teacher, (home) => collectInto(home, staging))),
  );
}

/** Copies a pupil's directory to one in `staging` that is named after her uid. */
function stage(directory: string, { uid }: Pupil, staging: number, lesson: Lesson): Copy {
  const { teacher } = lesson;
  const copy: Copy = { files: [], leftOut: [], charged: 0 };
  const pathOf = (path: Components) => fdPath(staging, [uid, ...path].join('/'));
  const addDirectory = (path: Components): void => {
    mkdirSync(pathOf(path));
    chmodSync(pathOf(path), 0o755);
    lchownSync(pathOf(path), teacher.uid, teacher.gid);
    copy.charged += minChargedBytes;
  };
  const addFile = <Result>(path: Components, fill: (fd: number) => Result): Result => {
    const fd = openSync(pathOf(path), 'wx', 0o644);
    fchownSync(fd, teacher.uid, teacher.gid);
    return closing(fd, () => fill(fd));
  };
  const addEntry = (source: SourceFolder, part: string, { path: below, isDirectory, bytes }: Entry): void => {
    const path = [part, ...below];
    if (copy.charged + bytes > maxPupilBytes || path.join('/').length > maxPathBytes)
      copy.leftOut.push({ path, reason: 'too large' });
    else if (isDirectory) addDirectory(path);
    else
      source.read(below, (from, { size, mtimeMs }) => {
        copy.files.push({ path, ...addFile(path, (to) => copyContent(from, to, Number(size), Number(mtimeMs))) });
        copy.charged += copiedBytes(size);
      });
  };
  using top = openDescriptor(directory, 'r');
  addDirectory([]);
  for (const part of homeParts) {
    const source = new SourceFolder(top.fd, [part], uid);
    // Programs make their caches again. A browser's alone can have more files than a listing takes.
    const { entries, leftOut } = source.list((name) => name === '.cache');
    for (const { path, reason } of leftOut.filter(({ hasNoContent }) => hasNoContent !== true))
      copy.leftOut.push({ path: [part, ...path], reason });
    if (part === 'tmp' && entries.every(({ isDirectory }) => isDirectory)) continue;
    if (Math.min(maxPupilBytes, totalBytes(entries.filter(({ bytes }) => bytes <= maxPupilBytes))) > lesson.diskRoom())
      throw new FarmError('handout.no-room', "the server's disk is full");
    addDirectory([part]);
    for (const entry of entries) addEntry(source, part, entry);
  }
  addFile(['SHA256SUMS'], (fd) => writeFileSync(fd, copy.files.map(checksumLine).join(''), 'latin1'));
  return copy;
}

function copyContent(from: number, to: number, size: number, mtimeMs: number) {
  const hash = createHash('sha256');
  let bytes = 0;
  while (bytes < size) {
    const piece = chunk.subarray(0, readSync(from, chunk, 0, Math.min(chunk.length, size - bytes), bytes));
    if (piece.length === 0) break;
    writeFileSync(to, piece);
    hash.update(piece);
    bytes += piece.length;
  }
  futimesSync(to, new Date(), Math.max(0, Math.min(mtimeMs, Date.now()) / 1000));
  return { bytes, sha256: hash.digest('hex') };
}

/** A line as sha256sum(1) reads it, which begins with a backslash if the name has escapes. */
function checksumLine({ path, sha256 }: Copy['files'][number]): string {
  const name = path.join('/');
  const escaped = name.replaceAll('\\', '\\\\').replaceAll('\n', '\\n').replaceAll('\r', '\\r');
  return `${escaped === name ? '' : '\\'}${sha256}  ${escaped}\n`;
}

function workOf({ files, leftOut }: Copy, folder: string): Work {
  const shown = files.filter(({ path }) => path[0] === 'home' && !path.some((name) => name.startsWith('.')));
  return {
    folder,
    at: Date.now(),
    fileCount: files.length,
    bytes: files.reduce((sum, { bytes }) => sum + bytes, 0),
    files: shown.slice(0, maxListedFiles).map(({ path, ...rest }) => ({ path: pathText(path.slice(1)), ...rest })),
    leftOut: omissionTexts(leftOut),
  };
}
