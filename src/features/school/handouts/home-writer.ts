// Adds files and directories to a home, for its owner, and never replaces any. Each is completed in a directory that
// only root can reach, so the owner neither sees half a file nor can redirect a write or chown(2).
import { randomBytes } from 'node:crypto';
import {
  type BigIntStats,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  futimesSync,
  linkSync,
  mkdirSync,
  openSync,
  readSync,
  renameSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { FarmError, hasCode } from '../../../base/errors.ts';
import { removeTree } from '../../../base/files/remove-tree.ts';
import { dayMs } from '../../../config/users/account-status.ts';
import { insideRootDirectory } from '../../../users/archive.ts';
import { closing, inside, setOwnerAndSync } from '../../../users/directory-fds.ts';
import { fdPath, lstatAt } from '../../../vfs/disk/descriptors.ts';
import { chargedBytes, minChargedBytes } from '../../../vfs/disk/owner-usage.ts';
import type { Components } from '../../../vfs/disk/search.ts';
import { below, namesIn } from './source-folder.ts';

const stagingPrefix = '.farm-copy-';
const stagingPattern = /^\.farm-copy-[0-9a-f]{16}$/;
const chunkBytes = 256 * 1024;
const zeros = Buffer.alloc(chunkBytes);

/** Runs `act` with a new staging directory in the shared path `top`, and removes those that killed commands left. */
export function withStaging<Result>(top: number, act: (staging: number) => Result): Result {
  for (const old of namesIn(top, Number.POSITIVE_INFINITY).filter((name) => stagingPattern.test(name))) {
    const stat = lstatAt(top, old);
    if (stat?.uid === 0n && Number(stat.mtimeMs) < Date.now() - dayMs) remove(top, old);
  }
  const name = `${stagingPrefix}${randomBytes(8).toString('hex')}`;
  try {
    return insideRootDirectory({ parent: top, name }, 0o700, act);
  } finally {
    remove(top, name);
  }
}

function remove(parent: number, name: string): void {
  // biome-ignore lint/plugin/recursiveDeletion: it has exactly a name that farm gives in this place
  removeTree(fdPath(parent, name));
}

interface Owner {
  readonly uid: number;
  readonly gid: number;
}

export class HomeWriter {
  /** What was added, as quotas count it. */
  addedBytes = 0;
  private readonly home: number;
  private readonly staging: number;
  private readonly owner: Owner;
  private readonly chunk = Buffer.allocUnsafe(chunkBytes);

  constructor(home: number, staging: number, owner: Owner) {
    this.home = home;
    this.staging = staging;
    this.owner = owner;
  }

  /** Returns false if the name is taken. */
  addDirectory(path: Components, mode: number): boolean {
    return this.add(path, (staged, target) => {
      mkdirSync(fdPath(this.staging, staged), 0o700);
      inside(this.staging, staged, (fd) => setOwnerAndSync(fd, this.owner, mode));
      // At worst this replaces an empty directory that was made since the check.
      renameSync(fdPath(this.staging, staged), target);
      return minChargedBytes;
    });
  }

  /** Copies at most `stat.size` bytes of `source`, and its modification time. Returns false if the name is taken. */
  addFile(path: Components, source: number, stat: BigIntStats, mode: number): boolean {
    return this.addFilled(path, mode, (fd) => {
      this.copyContent(source, fd, Number(stat.size));
      futimesSync(fd, new Date(), Math.max(0, Number(stat.mtimeMs) / 1000));
    });
  }

  /** Returns false if the name is taken. */
  addText(path: Components, text: string): boolean {
    return this.addFilled(path, 0o644, (fd) => writeFileSync(fd, text));
  }

  /** Moves a directory that the caller has completed in the staging directory. Returns false if the name is taken. */
  addStaged(path: Components, name: string, bytes: number): boolean {
    return this.add(path, (_, target) => {
      renameSync(fdPath(this.staging, name), target);
      return bytes;
    });
  }

  /** Gives a directory another name in the same parent. Returns false if that name is taken. */
  renameDirectory(path: Components, name: string): boolean {
    const parent = path.slice(0, -1);
    return this.add([...parent, name], (_, target) => {
      below(this.home, parent, (fd) => renameSync(fdPath(fd, path.at(-1) ?? ''), target));
      return 0;
    });
  }

  private addFilled(path: Components, mode: number, fill: (fd: number) => void): boolean {
    return this.add(path, (staged, target) => {
      const fd = openSync(fdPath(this.staging, staged), 'wx', 0o600);
      return closing(fd, () => {
        fill(fd);
        setOwnerAndSync(fd, this.owner, mode);
        // Unlike rename(2), link(2) fails if the name exists.
        linkSync(fdPath(this.staging, staged), target);
        return chargedBytes(fstatSync(fd).blocks, false);
      });
    });
  }

  /** Throws `handout.blocked` if the parent is another user's, and file system errors. */
  private add(path: Components, make: (staged: string, target: Buffer | string) => number): boolean {
    const name = path.at(-1) ?? '';
    return below(this.home, path.slice(0, -1), (parent) => {
      if (lstatAt(parent, name) !== undefined) return false;
      if (fstatSync(parent).uid !== this.owner.uid)
        throw new FarmError('handout.blocked', 'its folder belongs to somebody else');
      try {
        this.addedBytes += make('new', fdPath(parent, name));
      } catch (error) {
        if (hasCode(error, ['EEXIST', 'ENOTEMPTY'])) return false;
        throw error;
      } finally {
        remove(this.staging, 'new');
      }
      inside(parent, '.', fsyncSync);
      return true;
    });
  }

  /** Skips runs of zeros, so that a sparse file stays sparse. */
  private copyContent(from: number, to: number, size: number): void {
    let position = 0;
    while (position < size) {
      const length = readSync(from, this.chunk, 0, Math.min(chunkBytes, size - position), position);
      if (length === 0) break;
      let written = zeros.compare(this.chunk, 0, length, 0, length) === 0 ? length : 0;
      while (written < length) written += writeSync(to, this.chunk, written, length - written, position + written);
      position += length;
    }
    ftruncateSync(to, position);
  }
}
