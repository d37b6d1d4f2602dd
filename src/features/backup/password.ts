// Sees to it that the backups open with a password that outlives the farm's disk: one that the administrator has
// chosen, or keeps in a file outside the farm.
import { isUtf8 } from 'node:buffer';
import { existsSync, mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { FarmError, hasCode, unlessGone } from '../../base/errors.ts';
import { truePath } from '../../base/files/mounts.ts';
import { chownToDirectoryOwner } from '../../base/files/owner.ts';
import { isWithin } from '../../base/files/paths.ts';
import { readInput } from '../../base/files/read-input.ts';
import { removeTree } from '../../base/files/remove-tree.ts';
import { createSecretFile, replaceFile } from '../../base/files/replace-file.ts';
import { shellWord } from '../../base/shell.ts';
import { stateDirectory } from '../../config/directory.ts';
import type { Farm } from '../../config/farm.ts';
import { openOrInitRepository, openRepository } from './repository.ts';
import { type Repository, restic } from './restic.ts';

type BackedUpFarm = Pick<Farm, 'directory' | 'backup'>;

export interface PasswordOptions {
  readonly farm: BackedUpFarm & Pick<Farm, 'name'>;
  readonly repository: Repository;
  /** Allows a new repository. */
  readonly mayCreate: boolean;
  /** The file of `--password-file`. */
  readonly givenFile?: string | undefined;
  /** Asks the administrator, after printing the reason. Undefined without a terminal. */
  readonly ask?: ((reason: string) => Promise<string>) | undefined;
  readonly signal?: AbortSignal;
}

export const choosePasswordHint =
  'run farm backup at a terminal, which asks for one; in a script, name a file outside the farm: farm backup --password-file FILE';

/** The password that the administrator has chosen. Each repository gets it as a key, beside that of `password_file`. */
function chosenFile(directory: string): string {
  return join(stateDirectory(directory), 'chosen-backup-password');
}

/** Returns true if the password of the backups can be had after the loss of the farm. */
export function isPasswordKnown({ directory, backup }: BackedUpFarm): boolean {
  return existsSync(chosenFile(directory)) || !isInFarm(directory, backup.passwordFile);
}

function isInFarm(directory: string, path: string): boolean {
  return [directory, stateDirectory(directory)].some((part) => isWithin(truePath(path), truePath(part)));
}

/**
 * Gets a password if the farm needs one, and makes it a key of the repository. Throws `backup.password` if there is
 * none at all, and the errors of `openRepository`.
 */
export async function preparePassword(options: PasswordOptions): Promise<void> {
  const { farm, givenFile, ask } = options;
  const { directory, backup } = farm;
  const given = givenFile === undefined ? undefined : readGiven(directory, givenFile);
  if (!existsSync(backup.passwordFile)) return await createPasswordFile(options, given);
  const reason = `The only password of the backups is in ${backup.passwordFile}, and would be lost with the farm. Choose another, and keep it away from this server.`;
  const fresh = given ?? (isPasswordKnown(farm) ? undefined : await ask?.(reason));
  const chosen = fresh ?? unlessGone(() => readFileSync(chosenFile(directory), 'utf8'));
  if (chosen !== undefined && fileText(chosen) !== readInput(backup.passwordFile, 'settings').toString())
    await addKey(options, chosen);
  if (fresh !== undefined) savePassword(chosenFile(directory), fresh);
}

function readGiven(directory: string, file: string): string {
  if (isInFarm(directory, file))
    throw new FarmError(
      'backup.password',
      `the password in ${file} would be lost with the farm`,
      'name a file outside the farm, and keep that password away from this server',
    );
  const bytes = readInput(file, 'settings');
  if (!isUtf8(bytes))
    throw new FarmError('backup.password', `${file} is not text`, 'name a file with a password that you can type');
  return bytes.toString();
}

async function createPasswordFile(options: PasswordOptions, given: string | undefined): Promise<void> {
  const { farm, repository, mayCreate, ask, signal } = options;
  const { passwordFile } = farm.backup;
  const open = (password: string) =>
    withPasswordFile(password, (file) =>
      openRepository({ ...repository, passwordFile: file }, farm.name, mayCreate, signal),
    );
  // restic needs some password even to tell whether a repository exists.
  const exists = await open('none').then(
    (found) => found !== undefined,
    (error: unknown) => {
      if (!hasCode(error, ['backup.password'])) throw error;
      return true;
    },
  );
  const lack = `there are backups in ${repository.location}, but their password file ${passwordFile} is missing`;
  const choice = 'Choose a password for the backups, and keep it away from this server: a restore needs it.';
  const password = given ?? (await ask?.(exists ? `Type the password: ${lack}.` : choice));
  if (password === undefined)
    throw exists
      ? new FarmError(
          'backup.password',
          lack,
          `name a file with their password: --password-file FILE; or put it in ${shellWord(passwordFile)}`,
        )
      : new FarmError('backup.password', 'the first backup needs a password that you choose', choosePasswordHint);
  if (exists) await open(password);
  for (const file of [chosenFile(farm.directory), passwordFile]) savePassword(file, password);
}

/** The key of `password_file` stays, since a disk that is not connected now has no other. */
async function addKey({ farm, repository, mayCreate, signal }: PasswordOptions, password: string): Promise<void> {
  await withPasswordFile(password, async (file) => {
    try {
      const found = await openRepository({ ...repository, passwordFile: file }, farm.name, mayCreate, signal);
      if (found !== undefined) return;
    } catch (error) {
      if (!hasCode(error, ['backup.password'])) throw error;
    }
    await openOrInitRepository(repository, farm.name, mayCreate, signal);
    await restic(repository, ['key', 'add', '--new-password-file', file], { signal });
  });
}

/** Runs `use` with a temporary file that has the password. */
export async function withPasswordFile<Result>(
  password: string,
  use: (file: string) => Promise<Result>,
): Promise<Result> {
  const scratch = mkdtempSync(join(tmpdir(), 'farm-backup-'));
  try {
    const file = join(scratch, 'password');
    createSecretFile(file, fileText(password));
    return await use(file);
  } finally {
    // biome-ignore lint/plugin/recursiveDeletion: the same call has created it
    removeTree(scratch);
  }
}

function savePassword(file: string, password: string): void {
  replaceFile(file, fileText(password), 0o600);
  chownToDirectoryOwner(file, dirname(file));
}

/** restic ignores white space around a password. */
function fileText(password: string): string {
  if (password.trim() === '') throw new FarmError('backup.password', 'the password is empty', choosePasswordHint);
  return password.endsWith('\n') ? password : `${password}\n`;
}
