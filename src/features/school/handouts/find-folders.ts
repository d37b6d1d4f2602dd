// Finds the folders of a home that the web UI offers. Those with few neighbours come first, so that a project with
// thousands of folders cannot push a lesson off the list.

import { unlessError } from '../../../base/errors.ts';
import { Heap, type HeapItem } from '../../../base/heap.ts';
import { lstatAt } from '../../../vfs/disk/descriptors.ts';
import type { Components } from '../../../vfs/disk/search.ts';
import type { Handouts } from '../page/schemas.ts';
import { collectedNames } from './folder-names.ts';
import { pathText } from './report.ts';
import { below, maxDepth, namesIn } from './source-folder.ts';

const maxOffered = 500;
/** A search ends after this many files and folders. */
const maxExamined = 100_000;
const { compare } = new Intl.Collator('en', { numeric: true });

/** The subfolders of one folder. `rank` is the product of the numbers of subfolders on the way to them. */
interface Siblings extends HeapItem {
  readonly paths: readonly Components[];
}

/** Returns the folders whose paths contain every word of `wanted`. A folder's exact path always finds it. */
export function findFolders(home: number, wanted: string): Pick<Handouts, 'folders' | 'moreFolders'> {
  const words = folded(wanted).split(/[\s/]+/);
  const found = new Set(exactFolder(home, wanted));
  const isExhaustive = walk(home, (text) => {
    if (words.every((word) => folded(text).includes(word))) found.add(text);
    return found.size <= maxOffered;
  });
  const folders = [...found].slice(0, maxOffered);
  return { folders: isExhaustive ? folders.sort(compare) : folders, moreFolders: !isExhaustive };
}

/** Visits folders while `visit` returns true. Returns true if it has seen all. */
function walk(home: number, visit: (path: string) => boolean): boolean {
  const queue = new Heap<Siblings>();
  let remaining = maxExamined;
  const enter = (path: Components, rank: number): void => {
    const { names, examined } = subfolders(home, path, remaining);
    remaining -= examined;
    const paths = names.sort(compare).map((name) => [...path, name]);
    queue.push({ paths, rank, place: 0 }, rank * paths.length);
  };
  enter([], 1);
  for (let siblings = queue.first(); siblings !== undefined; siblings = queue.first()) {
    queue.remove(siblings);
    for (const path of siblings.paths.filter((each) => !Object.values(collectedNames).includes(pathText(each)))) {
      if (!visit(pathText(path))) return false;
      if (remaining > 0 && path.length < maxDepth) enter(path, siblings.rank);
    }
  }
  return remaining > 0;
}

/** Examines at most `limit` entries. Omits hidden folders, and names that are not UTF-8 and so cannot be asked for. */
export function subfolders(home: number, path: Components, limit: number) {
  const list = (fd: number) => {
    const all = namesIn(fd, limit);
    const names = all.filter(
      (name) => !name.startsWith('.') && !pathText([name]).includes('\ufffd') && lstatAt(fd, name)?.isDirectory(),
    );
    return { names, examined: all.length };
  };
  return unlessError(['ENOENT', 'ENOTDIR'], () => below(home, path, list)) ?? { names: [], examined: 0 };
}

function exactFolder(home: number, wanted: string): readonly string[] {
  const path = Buffer.from(wanted).toString('latin1').split('/').filter(Boolean);
  if (path.length === 0 || path.some((name) => name.startsWith('.'))) return [];
  return unlessError(['ENOENT', 'ENOTDIR', 'ENAMETOOLONG'], () => below(home, path, () => [pathText(path)])) ?? [];
}

/** Drops case and accents. */
function folded(text: string): string {
  return text.normalize('NFD').replace(/\p{M}/gu, '').toLowerCase();
}
