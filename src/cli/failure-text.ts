// Formats a command's error and hint as text or JSON. Only internal errors include a stack trace.
import { CommanderError } from 'commander';
import { FarmError, systemCode } from '../base/errors.ts';

const permissionHint = 'it belongs to another user: run this command as that user, or as root';
const tooLargeHint = 'this command reads the whole file into memory: check that it is the right one';

/** Generic hints for system errors that any file operation can raise. */
export const systemHints: Readonly<Record<string, string>> = {
  EACCES: permissionHint,
  EPERM: permissionHint,
  EROFS: 'the file system is mounted read-only',
  EIO: 'a disk may be failing or unplugged: see dmesg',
  ENOSPC: 'the disk is full: df -h',
  EDQUOT: 'the disk quota of this user is used up',
  ENOENT: 'there is no such file or directory: check the path',
  ENOTDIR: 'a component of the path is not a directory: check the path',
  EISDIR: 'that is a directory: name a file',
  ELOOP: 'the symlinks in the path form a loop: check the path',
  ENAMETOOLONG: 'the path is too long: choose a shorter one',
  EBUSY: 'that is a mount point, perhaps under another path: name a directory inside it',
  EXDEV: 'it cannot be moved there, as that is another file system or layer: name a new directory',
  ESTALE: 'the file server no longer has that directory: mount it again',
  ERR_FS_FILE_TOO_LARGE: tooLargeHint,
  ERR_STRING_TOO_LONG: tooLargeHint,
};

/** Returns the text for stderr; empty if commander has already printed it. */
export function failureText(error: unknown): string {
  if (error instanceof CommanderError) return '';
  if (error instanceof FarmError)
    return `farm: ${error.message}\n${error.hint === undefined ? '' : `  ${error.hint}\n`}`;
  const hint = systemHints[systemCode(error) ?? ''];
  if (error instanceof Error && hint !== undefined) return `farm: ${error.message}\n  ${hint}\n`;
  return `farm: internal error; please report it with what is below\n${error instanceof Error ? error.stack : String(error)}\n`;
}

/** Returns the error as one line of JSON (docs/reference/errors.md). */
export function failureJson(error: unknown): string {
  return `${JSON.stringify({ error: failure(error) })}\n`;
}

function failure(error: unknown): {
  readonly code: string;
  readonly message: string;
  readonly hint?: string | undefined;
} {
  if (error instanceof FarmError) return { code: error.code, message: error.message, hint: error.hint };
  const code = systemCode(error) ?? '';
  const hint = systemHints[code];
  if (error instanceof Error && hint !== undefined) return { code, message: error.message, hint };
  return {
    code: 'internal',
    message: error instanceof Error ? (error.stack ?? error.message) : String(error),
    hint: 'please report it',
  };
}

/** Returns 2, or 0 for `--help` and `--version`, which commander also throws. */
export function exitStatus(error: unknown): number {
  return error instanceof CommanderError && error.exitCode === 0 ? 0 : 2;
}
