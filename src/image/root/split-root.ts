// Packs a root so that its closed files are apart from the file that everybody may download.
import { join } from 'node:path';
import { dirname } from 'node:path/posix';
import { closedSquashfsFile, squashfsFile } from '../manifest.ts';
import { closedPaths } from './closed-files.ts';
import { packSquashfs, requireSquashTools, type SquashOptions, storedAttributes } from './squash.ts';

export interface SplitOptions extends Omit<SquashOptions, 'output'> {
  /** The directory of the new version. */
  readonly building: string;
}

/** The most that closed files may add to overlay.tar, which the server builds in memory for each boot. */
const maxClosedBytes = 16 << 20;
const tarRecordBytes = 512;

/**
 * Writes root.squashfs without the closed files, and closed.squashfs with them. If there are none, or overlay.tar
 * cannot carry them, it writes only root.squashfs, with all files. Throws as `packSquashfs`.
 */
export async function packSplitRoot({ building, ...options }: SplitOptions): Promise<void> {
  const { entries } = options;
  const output = join(building, squashfsFile);
  const closed = closedPaths(entries);
  const canSplit = closed.size > 0 && fitsOverlayArchive(options, closed) && (await requireSquashTools()).readsTar;
  if (!canSplit) return packSquashfs({ ...options, output });
  await packSquashfs({ ...options, output, entries: entries.filter(({ path }) => !closed.has(path)) });
  const withParents = new Set(closed);
  for (const path of withParents) withParents.add(dirname(path));
  await packSquashfs({
    ...options,
    output: join(building, closedSquashfsFile),
    entries: entries.filter(({ path }) => withParents.has(path)),
    onProgress: () => {},
  });
}

/** busybox's tar restores no extended attributes, and a hard link cannot lead from one layer to another. */
function fitsOverlayArchive(
  { entries, attributes }: Pick<SquashOptions, 'entries' | 'attributes'>,
  closed: ReadonlySet<string>,
): boolean {
  const moved = entries.filter(({ path }) => closed.has(path));
  const inodes = new Set(moved.flatMap(({ inode }) => inode ?? []));
  return (
    moved.reduce((sum, { size }) => sum + tarRecordBytes + size, 0) <= maxClosedBytes &&
    moved.every(({ path }) => storedAttributes(attributes.get(path)).size === 0) &&
    !entries.some(({ path, inode }) => inode !== undefined && inodes.has(inode) && !closed.has(path))
  );
}
