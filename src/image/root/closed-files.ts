// Finds the closed files of a root: those that not every user may read. src/image/README.md says what happens to them.
import { basename, dirname } from 'node:path/posix';
import { comparePaths } from '../../base/files/paths.ts';
import { forEach, runToCompletion, type Steps } from '../../base/steps.ts';
import type { ImageEntry } from '../../vfs/image-base.ts';
import { parseTaggedName } from '../../vfs/tags/tags.ts';

/** Directories must also be searchable. */
export function isWorldReadable({ kind, mode }: Pick<ImageEntry, 'kind' | 'mode'>): boolean {
  const needed = kind === 'directory' ? 0o555 : 0o444;
  return (mode & needed) === needed;
}

/**
 * Returns the paths of the files with closed contents, of tagged names, which are only for some nodes, and of all that is
 * below either. A closed directory or an empty file shows nothing that a listing of its parent does not.
 */
export function closedPaths(entries: readonly ImageEntry[]): ReadonlySet<string> {
  return runToCompletion(findingClosedPaths(entries.toSorted((a, b) => comparePaths(a.path, b.path))));
}

/** Incremental version of `closedPaths`, for a list that has each directory before its contents. */
export function* findingClosedPaths(parentsFirst: readonly ImageEntry[]): Steps<ReadonlySet<string>> {
  const closedDirectories = new Set<string>();
  const closed = new Set<string>();
  yield* forEach(parentsFirst, (entry) => {
    const { path, kind, size } = entry;
    if (path === '.') return;
    const isHidden = closedDirectories.has(dirname(path)) || parseTaggedName(basename(path)) !== undefined;
    if (isHidden || (kind === 'file' && size > 0 && !isWorldReadable(entry))) closed.add(path);
    if (kind === 'directory' && (isHidden || !isWorldReadable(entry))) closedDirectories.add(path);
  });
  return closed;
}
