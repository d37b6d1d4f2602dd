// Lets a new version of an image share its unchanged files with an earlier one, so that they are on the disk once.
//
// A file is shared if the earlier version has the same bytes at the same path. The bytes are compared, and not the
// manifests' hashes: a file that was damaged in the earlier version must not damage the new one, and building again is
// the cure for a damaged version.
//
// On a file system with reflinks, such as XFS or Btrfs, the two files share their blocks, and the kernel copies a block
// when either is written. Elsewhere they become hard links. farm never writes into a published version, and nodes get
// owners, modes and times from root.mtree, so neither can tell the difference. Only an edit by hand would reach both
// links; therefore /etc and /var, which editors and package managers write in place, are never hard-linked.
import {
  chmodSync,
  chownSync,
  closeSync,
  constants,
  copyFileSync,
  linkSync,
  lstatSync,
  openSync,
  readdirSync,
  readSync,
  renameSync,
  type Stats,
  utimesSync,
} from 'node:fs';
import { setImmediate } from 'node:timers/promises';
import { unlessError } from '../base/errors.ts';
import { openDescriptor } from '../base/files/descriptor.ts';

/** Paths are byte strings, one character per byte, since the names in a root need not be UTF-8. */
const bytesOf = (path: string): Buffer => Buffer.from(path, 'latin1');

/** The time of manifest.json is the time of the build, so each version keeps its own. */
const manifestPath = '/manifest.json';
const writtenInPlace = /^\/root\/(etc|var)\//;

/** The errors of a file system that has no reflinks. */
const noReflinks = ['ENOTSUP', 'EOPNOTSUPP', 'ENOTTY', 'ENOSYS', 'EINVAL', 'EXDEV'];
/** The errors of a file that cannot get another link: it has too many, is immutable, or lies on another mount. */
const noLink = ['EMLINK', 'EPERM', 'EXDEV', 'ENOTSUP', 'EOPNOTSUPP'];
/** The errors of an earlier file that is gone or unreadable. `farm image verify` reports these. */
const unreadable = ['ENOENT', 'EACCES', 'EIO', 'EUCLEAN', 'EBADMSG'];

const chunkBytes = 1 << 20;

/**
 * Replaces each file of the unpublished version `building` that equals its namesake in `earlier` by a reflink or hard
 * link. Throws `signal.reason` if aborted.
 */
export async function shareFiles(building: string, earlier: string, signal: AbortSignal): Promise<void> {
  const sharing = new Sharing(Buffer.from(building).toString('latin1'), Buffer.from(earlier).toString('latin1'));
  const directories = [''];
  for (const directory of directories) {
    for (const subdirectory of sharing.shareDirectory(directory)) directories.push(subdirectory);
    // The handler of Ctrl-C runs only between two turns of the event loop.
    await setImmediate();
    signal.throwIfAborted();
  }
}

/** Paths in this class begin with a slash, and are relative to a version's directory. */
class Sharing {
  private readonly building: string;
  private readonly earlier: string;
  /** A link is made here first, and then renamed over the file that it replaces. */
  private readonly temporary: Buffer;
  private mayReflink = true;
  private readonly chunks = [Buffer.allocUnsafe(chunkBytes), Buffer.allocUnsafe(chunkBytes)] as const;
  /** The shared files that have several names in the new version, by inode number, with the first of these names. */
  private readonly firstNames = new Map<number, Buffer>();

  constructor(building: string, earlier: string) {
    this.building = building;
    this.earlier = earlier;
    this.temporary = bytesOf(`${building}/.shared`);
  }

  /** Shares the files of one directory. Returns its subdirectories that are directories in both versions. */
  shareDirectory(directory: string): readonly string[] {
    const place = bytesOf(this.building + directory);
    const { atime, mtime } = lstatSync(place);
    const subdirectories: string[] = [];
    for (const name of readdirSync(place, 'latin1')) {
      const path = `${directory}/${name}`;
      const own = lstatSync(bytesOf(this.building + path));
      const other = unlessError(unreadable, () => lstatSync(bytesOf(this.earlier + path)));
      // A symlink of the earlier version is never followed: it could lead to the server's own files.
      if (own.isDirectory() && other?.isDirectory()) subdirectories.push(path);
      else if (own.isFile() && other?.isFile() && path !== manifestPath) this.shareFile(path, own, other);
    }
    utimesSync(place, atime, mtime);
    return subdirectories;
  }

  private shareFile(path: string, own: Stats, other: Stats): void {
    const file = bytesOf(this.building + path);
    const source = bytesOf(this.earlier + path);
    const isWrittenInPlace = writtenInPlace.test(path);
    const firstName = this.firstNames.get(own.ino);
    if (firstName !== undefined) {
      // Names that are hard links of each other in the new version stay so.
      if ((this.mayReflink || !isWrittenInPlace) && this.link(firstName)) renameSync(this.temporary, file);
      return;
    }
    if (own.size === 0 || own.size !== other.size || !this.haveSameBytes(file, source)) return;
    const mayLink = !isWrittenInPlace && own.mode === other.mode && own.uid === other.uid && own.gid === other.gid;
    const isShared = this.reflink(source, own) || (mayLink && this.link(source));
    if (!isShared) return;
    renameSync(this.temporary, file);
    if (own.nlink > 1) this.firstNames.set(own.ino, file);
  }

  private haveSameBytes(file: Buffer, source: Buffer): boolean {
    const [ownChunk, otherChunk] = this.chunks;
    const other = unlessError(unreadable, () => openSync(source, constants.O_RDONLY | constants.O_NOFOLLOW));
    if (other === undefined) return false;
    try {
      using own = openDescriptor(file, 'r');
      for (;;) {
        const count = readSync(own.fd, ownChunk);
        if (unlessError(unreadable, () => readSync(other, otherChunk)) !== count) return false;
        if (count === 0) return true;
        if (ownChunk.compare(otherChunk, 0, count, 0, count) !== 0) return false;
      }
    } finally {
      closeSync(other);
    }
  }

  /** Makes the temporary file a reflink of `source` with these attributes. Returns false if the disk has none. */
  private reflink(source: Buffer, { uid, gid, mode, atime, mtime }: Stats): boolean {
    if (!this.mayReflink) return false;
    const flags = constants.COPYFILE_FICLONE_FORCE | constants.COPYFILE_EXCL;
    this.mayReflink = succeeds(noReflinks, () => copyFileSync(source, this.temporary, flags));
    if (!this.mayReflink) return false;
    chownSync(this.temporary, uid, gid);
    chmodSync(this.temporary, mode);
    utimesSync(this.temporary, atime, mtime);
    return true;
  }

  /** Makes the temporary file a hard link of `source`. Returns false if that file can have no further link. */
  private link(source: Buffer): boolean {
    return succeeds(noLink, () => linkSync(source, this.temporary));
  }
}

/** Returns false if `call` fails with one of these codes, and throws its other errors. */
function succeeds(codes: readonly string[], call: () => void): boolean {
  const result = unlessError(codes, () => {
    call();
    return true;
  });
  return result === true;
}
