// Decides which of the users' files go into the archive, because restic could not restore them, or would never finish
// reading them.
import { isUtf8 } from 'node:buffer';
import { type BigIntStats, readlinkSync } from 'node:fs';
import { unlessError } from '../../../base/errors.ts';
import { missingCodes } from '../file-inventory.ts';

/** restic uses whole paths, which Linux limits to 4,095 bytes. The rest is for the directory of a restore. */
const maxPathBytes = 3584;
/** The time of a restore grows with the square of the depth. */
const maxDepth = 256;
/** restic reads holes like data. Below this ratio of size to disk space, a quota bounds that time. */
const maxSizeRatio = 1000;
const sectorBytes = 512;
const blockBytes = 4096;

export function isTooLong(path: string): boolean {
  return path.length > maxPathBytes || path.split('/').length > maxDepth;
}

/** Paths are relative to `shared`, with one character per byte. */
export class ArchiveSelection {
  /** The objects for the archive, each with all that is in it. */
  readonly paths = new Set<string>();
  private readonly maxSparseBytes: number;
  private readonly sparseBytesByOwner = new Map<bigint, number>();
  /** Whether each sparse file is selected, by its inode. All its hard links must go the same way. */
  private readonly sparseFiles = new Map<string, boolean>();

  constructor(maxSparseBytes: number) {
    this.maxSparseBytes = maxSparseBytes;
  }

  /** Selects the object if restic cannot take it. `place` is where it can be read. */
  consider(path: string, stat: BigIntStats, place: Buffer): void {
    if (isTooLong(path) || this.isTooSparse(stat) || (stat.isSymbolicLink() && hasRawTarget(place)))
      this.paths.add(path);
  }

  /** Returns the contents of restic's --exclude-file. `top` is the absolute path of `shared`. */
  excludeFile(top: string): Buffer {
    const prefix = Buffer.from(top).toString('latin1');
    return Buffer.concat([...this.paths].map((path) => patternLine(`${prefix}/${path}`)));
  }

  private isTooSparse(stat: BigIntStats): boolean {
    const size = Number(stat.size);
    if (!stat.isFile() || size <= maxSizeRatio * Math.max(blockBytes, Number(stat.blocks) * sectorBytes)) return false;
    const isSelected = this.sparseFiles.get(`${stat.dev}.${stat.ino}`) ?? this.exceedsLimit(stat.uid, size);
    this.sparseFiles.set(`${stat.dev}.${stat.ino}`, isSelected);
    return isSelected;
  }

  private exceedsLimit(uid: bigint, size: number): boolean {
    const total = (this.sparseBytesByOwner.get(uid) ?? 0) + size;
    if (total <= this.maxSparseBytes) this.sparseBytesByOwner.set(uid, total);
    return total > this.maxSparseBytes;
  }
}

/** restic before 0.16.1 garbles a symlink's target that is not UTF-8. */
function hasRawTarget(link: Buffer): boolean {
  const target = unlessError([...missingCodes, 'EINVAL'], () => readlinkSync(link, 'buffer'));
  return target !== undefined && !isUtf8(target);
}

/** A line cannot hold a newline, so this class excludes every other character. */
const newlineClass = Buffer.from('[^\x01-\t\v-\u{10ffff}]').toString('latin1');

/** Returns a pattern for this path alone. restic expands `$`, and without the last slash would trim white space. */
function patternLine(path: string): Buffer {
  const pattern = path.replace(/[\\*?[]/g, '\\$&').replace(/[$\n]/g, (found) => (found === '$' ? '$$' : newlineClass));
  return Buffer.from(`${pattern}/\n`, 'latin1');
}
