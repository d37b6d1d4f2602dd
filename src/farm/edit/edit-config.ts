// Edits farm.yaml atomically under a lock, validating first and preserving concurrent manual edits.
import {
  closeSync,
  existsSync,
  fchmodSync,
  fchownSync,
  fsyncSync,
  openSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  type Stats,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { FarmError, systemCode } from '../../base/errors.ts';
import { syncDirectory } from '../../base/journal/journal.ts';
import { decodeLossless, encodeLossless } from '../../base/lossless-text.ts';
import { parseFarm } from '../config/config.ts';
import { configFile } from '../config/directory.ts';
import type { Farm } from '../config/farm.ts';
import { underLock } from './config-lock.ts';

/** Bounds retries after concurrent manual saves. */
const maxAttempts = 5;

export interface EditedConfig {
  readonly farm: Farm;
  /** The text of farm.yaml before and after the change. */
  readonly before: string;
  readonly after: string;
}

/**
 * Applies `edit` to farm.yaml; `dryRun` skips the write. Throws `edit`'s errors, or `config.*` for an invalid result,
 * leaving the file unchanged.
 */
export async function editConfig(
  directory: string,
  edit: (text: string) => string,
  dryRun = false,
): Promise<EditedConfig> {
  const path = join(directory, configFile);
  const change = (): EditedConfig => {
    for (let attempt = 0; attempt < maxAttempts; attempt++) {
      const bytes = readFileSync(path);
      const before = decodeLossless(bytes);
      const after = edit(before);
      const farm = parseFarm(after, directory);
      if (dryRun || after === before) return { farm, before, after };
      if (!readFileSync(path).equals(bytes)) continue;
      replaceFile(path, encodeLossless(after));
      return { farm, before, after };
    }
    throw new FarmError('config.busy', `${path} keeps changing`, 'another process is editing it; try again');
  };
  return dryRun ? change() : underLock(`${path}.lock`, change);
}

/** Replaces a file atomically, preserving owner, mode and symlinks to it. A new file gets `mode`. */
export function replaceFile(path: string, content: string | Buffer, mode = 0o666): void {
  const target = existsSync(path) ? realpathSync(path) : path;
  const before = statSync(target, { throwIfNoEntry: false });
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
    throw error;
  }
  syncDirectory(dirname(target));
}

function copyOwnerAndMode(fd: number, { uid, gid, mode }: Stats): void {
  try {
    fchownSync(fd, uid, gid);
  } catch (error) {
    // A user with only group access cannot chown, and becomes the owner.
    if (systemCode(error) !== 'EPERM') throw error;
  }
  fchmodSync(fd, mode & 0o777);
}
