// Tells the files that restic could not read from those that users have changed under it.
import { lstatSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { hasCode, WireError } from '../../base/errors.ts';
import { readJson } from '../../base/json/read.ts';
import { anyText, anything, objectParser } from '../../base/json/schemas.ts';
import { isTooLong } from './archive/selection.ts';

export interface ReadError {
  /** Relative to the farm directory. */
  readonly path: string;
  readonly why: string;
  readonly kind: 'changed' | 'unread';
}

// restic 0.14 prints the number of an error, and later versions its text. Both come after the file's name.
const tooLong = /("Err":36|: file name too long")\}$/;
const replaced =
  /("Err":(2|20|40)|(no such file or directory|not a directory|too many levels of symbolic links|refusing to archive)")\}$/;
const unreadable = /("Err":(1|5|13)|: (operation not permitted|input\/output error|permission denied)")\}$/;

const readErrorMessage = objectParser(() => ({ item: anyText, error: anything }));

/** Parses a restic error about a file of a backup that began at `beganMs`; ignores other lines. */
export function parseReadError(line: string, directory: string, beganMs: number): readonly ReadError[] {
  try {
    return readJson(line, (value): readonly ReadError[] => {
      const { item, error: cause } = readErrorMessage(value);
      const path = item.startsWith(`${directory}/`) ? item.slice(directory.length + 1) : item;
      const why = JSON.stringify(cause);
      const isShared = path.startsWith('shared/');
      // The archive has the long paths that existed when the backup began.
      if (isShared && tooLong.test(why)) {
        const isNew = isTooLong(Buffer.from(path.slice('shared/'.length)).toString('latin1'));
        return [{ path, why, kind: isNew ? 'changed' : 'unread' }];
      }
      const sinceMs = isShared && !unreadable.test(why) ? beganMs : Number.POSITIVE_INFINITY;
      const isChanged = (isShared && replaced.test(why)) || hasChanged(join(directory, path), sinceMs);
      return [{ path, why, kind: isChanged ? 'changed' : 'unread' }];
    });
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return [];
  }
}

/** Returns true if the path is gone, or has a later ctime. restic garbles non-UTF-8 names, so their directory counts. */
function hasChanged(path: string, sinceMs: number): boolean {
  if (path.includes('\uFFFD')) return hasChanged(dirname(path), sinceMs);
  try {
    return lstatSync(path).ctimeMs >= sinceMs;
  } catch (error) {
    return hasCode(error, ['ENOENT', 'ENOTDIR', 'ELOOP']); // Any other error makes the file count as unread.
  }
}
