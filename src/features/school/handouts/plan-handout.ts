// Decides which files of a teacher's folder go out, and under which name. It changes nothing.

import { FarmError, systemCode } from '../../../base/errors.ts';
import type { Components } from '../../../vfs/disk/search.ts';
import type { Preview } from '../page/schemas.ts';
import { chooseName } from './handout-name.ts';
import type { Lesson } from './lesson.ts';
import { omissionTexts, pathText, pathTexts } from './report.ts';
import { type Listing, reasonOf, SourceFolder, totalBytes } from './source-folder.ts';
import { describeFile, type HandoutFile } from './versions.ts';

export interface HandoutRequest {
  readonly lesson: Lesson;
  /** As the teacher gave it. */
  readonly folder: string;
  /** For each pupil. */
  readonly maxBytes: number;
  readonly includesHidden: boolean;
}

export interface HandoutPlan extends Listing {
  /** In the teacher's home. */
  readonly path: Components;
  readonly name: string;
  /** In most pupils' homes. */
  readonly target: Components;
  readonly files: readonly HandoutFile[];
}

/** Matches dot files, and the backups and lock files of editors, which may hold what was deleted from a sheet. */
const hiddenName = /^\.|~$|^~\$|^#.*#$|\.(bak|swp)$/is;
const maxPreviewedFiles = 1000;

/** Throws `FarmError` `handout.folder`, `handout.too-large`, `handout.receipts`. */
export function planHandout({ lesson, folder, maxBytes, includesHidden }: HandoutRequest): HandoutPlan {
  const { teacher } = lesson;
  const path = lesson.folderPath(folder);
  return lesson.inHome(teacher, (home) => {
    const source = new SourceFolder(home, path, teacher.uid);
    const listing = listFolder(source, `${teacher.home}/${pathText(path)}`, includesHidden);
    if (totalBytes(listing.entries) > maxBytes)
      throw new FarmError(
        'handout.too-large',
        `${pathText(path)} is too large to copy for each pupil`,
        'put large files in the folder of the class, or raise --max-size on the server',
      );
    const contents = readFiles(source, listing);
    const name = chooseName(lesson, path);
    return { ...contents, path, name, target: [...lesson.usualHandoutsPath(), name] };
  });
}

/** Returns what the preview and the report have in common. */
export function describePlan({ target, files, leftOut, skipped }: HandoutPlan): Omit<Preview, 'files' | 'fileCount'> {
  const ownerOnly = files.filter(({ isOwnerOnly }) => isOwnerOnly).map(({ path }) => path);
  return {
    folder: pathText(target),
    leftOut: omissionTexts(leftOut),
    hidden: pathTexts(skipped),
    // If all files are closed to others, that comes from the umask and means nothing.
    ownerOnly: ownerOnly.length < files.length ? pathTexts(ownerOnly) : [],
  };
}

export function previewOf(plan: HandoutPlan): Preview {
  const { files } = plan;
  const { compare } = new Intl.Collator('en', { numeric: true });
  const shown = [...files]
    .sort((a, b) => a.path.length - b.path.length || compare(pathText(a.path), pathText(b.path)))
    .slice(0, maxPreviewedFiles);
  return {
    ...describePlan(plan),
    files: shown.map(({ path, size }) => ({ path: pathText(path), bytes: size })),
    fileCount: files.length,
  };
}

/** Throws `FarmError` `handout.folder`. */
export function listFolder(source: SourceFolder, shownPath: string, includesHidden: boolean): Listing {
  try {
    return source.list((name) => !includesHidden && hiddenName.test(name));
  } catch (error) {
    const reason = systemCode(error) === 'ENOENT' ? 'there is no such folder' : reasonOf(error);
    throw new FarmError('handout.folder', `${shownPath}: ${reason}`, "name a folder in the teacher's home", error);
  }
}

/** Adds the files' versions to a listing, and leaves out the files that cannot be read. */
function readFiles(source: SourceFolder, listing: Listing): Listing & Pick<HandoutPlan, 'files'> {
  const entries = listing.entries.filter(({ isDirectory }) => isDirectory);
  const leftOut = [...listing.leftOut];
  const files: HandoutFile[] = [];
  for (const entry of listing.entries.filter(({ isDirectory }) => !isDirectory)) {
    try {
      files.push(describeFile(source, entry.path));
      entries.push(entry);
    } catch (error) {
      leftOut.push({ path: entry.path, reason: reasonOf(error) });
    }
  }
  return { ...listing, entries, leftOut, files };
}
