// Replaces files atomically: readers see the old or the new content. Throws system errors.
import {
  closeSync,
  existsSync,
  fchmodSync,
  fchownSync,
  fsyncSync,
  openSync,
  realpathSync,
  renameSync,
  rmSync,
  type Stats,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { unlessError, withPath } from '../errors.ts';
import { syncDirectory } from '../journal/journal.ts';

/** Syncs to disk, and preserves owner, mode and symlinks to it. A new file gets `mode`. A device is written to. */
export function replaceFile(path: string, content: string | Buffer, mode = 0o666): void {
  const target = existsSync(path) ? realpathSync(path) : path;
  const before = statSync(target, { throwIfNoEntry: false });
  // A rename would replace /dev/null itself.
  if (before?.isCharacterDevice() === true) {
    writeFileSync(target, content);
    return;
  }
  const tempPath = `${target}.new`;
  try {
    const fd = openSync(tempPath, 'w', before === undefined ? mode : 0o600);
    try {
      if (before !== undefined) copyOwnerAndMode(fd, before);
      // writeSync would not fail on a short write.
      writeFileSync(fd, content);
      fsyncSync(fd);
    } finally {
      closeSync(fd);
    }
    renameSync(tempPath, target);
  } catch (error) {
    rmSync(tempPath, { force: true });
    throw withPath(error, path);
  }
  syncDirectory(dirname(target));
}

/** Writes a new file for its owner alone, and syncs it: what depends on a key must not outlast the key. */
export function createSecretFile(path: string, content: string | Buffer): void {
  writeFileSync(path, content, { mode: 0o600, flag: 'wx', flush: true });
  syncDirectory(dirname(path));
}

function copyOwnerAndMode(fd: number, { uid, gid, mode }: Stats): void {
  // A user with only group access cannot chown, and becomes the owner.
  unlessError(['EPERM'], () => fchownSync(fd, uid, gid));
  fchmodSync(fd, mode & 0o777);
}

/** For files that need not outlast a power cut, as on a tmpfs. The file always gets `mode`. */
export function replaceFileUnsynced(path: string, content: string | Buffer, mode = 0o600): void {
  try {
    writeFileSync(`${path}.new`, content, { mode });
    renameSync(`${path}.new`, path);
  } catch (error) {
    rmSync(`${path}.new`, { force: true }); // free the space for later writes
    throw withPath(error, path);
  }
}
