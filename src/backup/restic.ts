// Runs restic, which stores the backups: restic.readthedocs.io, "Scripting". docs/decisions/backup.md says why it is restic.
import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { FarmError, WireError } from '../base/errors.ts';
import { type Fields, fields, readJson } from '../base/fields.ts';
import { shellProgram } from '../base/shell.ts';
import bindMounts from '../helpers/bind-mounts.sh' with { type: 'text' };
import type { Frozen } from './frozen-paths.ts';

/** A place where backups are stored, and what opens it. */
export interface Repository {
  /** The place as restic names it: `local:/mnt/backup`, `sftp:backup@nas:/srv/lab`. */
  readonly location: string;
  /** The file with the password; undefined if the environment tells restic the password. */
  readonly passwordFile: string | undefined;
  /** Directory in which restic keeps what it has read of the repository's indexes; undefined for the user's own. */
  readonly cache: string | undefined;
}

interface ResticOptions {
  readonly cwd?: string;
  /** Directories that restic sees as they are elsewhere. */
  readonly frozen?: readonly Frozen[];
  readonly signal?: AbortSignal | undefined;
  /** Gets each line that is no message for `told`. */
  readonly said?: (line: string) => void;
  /** Gets each JSON object that restic prints, one a line. */
  readonly told?: (message: Fields) => void;
}

/** A failure that concerns some files only: the exit status, or what restic says then. */
interface Tolerated {
  readonly status?: number;
  readonly complaint?: RegExp;
}

interface ResticEnd {
  readonly status: number;
  /** The lines of stdout that `told` and `said` did not get. */
  readonly text: string;
  /** The lines of stderr. */
  readonly complaints: readonly string[];
}

/** Most lines of stderr that are kept: a damaged repository can complain of every file. */
const complaintsMost = 100_000;

/** restic ends with this status if it stored everything but some files that it could not read. */
export const someUnread = 3;

/**
 * Runs a command of restic to its end. `tolerated` tells failures apart that leave a result. Throws `FarmError` `backup.*`, or the signal's reason. A lock that
 * a dead process has left is removed; `backup.locked` means a process that lives.
 */
export async function restic(repository: Repository, args: readonly string[], options: ResticOptions = {}, tolerated: Tolerated = {}): Promise<ResticEnd> {
  try {
    return await runRestic(repository, args, options, tolerated);
  } catch (error) {
    if (!(error instanceof FarmError) || error.code !== 'backup.locked') throw error;
    await runRestic(repository, ['unlock', '--quiet'], { signal: options.signal }, {});
    return runRestic(repository, args, options, tolerated);
  }
}

async function runRestic(
  { location, passwordFile, cache }: Repository,
  args: readonly string[],
  { cwd, frozen = [], signal, told, said }: ResticOptions,
  tolerated: Tolerated,
): Promise<ResticEnd> {
  const { RESTIC_PASSWORD, RESTIC_PASSWORD_COMMAND, RESTIC_PASSWORD_FILE, ...others } = process.env;
  const given = { RESTIC_PASSWORD, RESTIC_PASSWORD_COMMAND, RESTIC_PASSWORD_FILE };
  const env = {
    ...others,
    ...(passwordFile === undefined ? given : { RESTIC_PASSWORD_FILE: passwordFile }),
    ...(cache === undefined ? {} : { RESTIC_CACHE_DIR: cache }),
    RESTIC_REPOSITORY: location,
    RESTIC_PROGRESS_FPS: '4',
  };
  // restic ends with this process, also if that is killed: a backup that goes on alone would store files of different moments.
  const child = spawn('setpriv', ['--pdeathsig', 'INT', ...showing(frozen), 'restic', ...args], { cwd, env, stdio: ['ignore', 'pipe', 'pipe'] });
  const stop = (): void => void child.kill('SIGINT');
  signal?.addEventListener('abort', stop, { once: true });
  const text: string[] = [];
  const complaints: string[] = [];
  const output = createInterface({ input: child.stdout });
  output.on('line', (line) => {
    const message = told === undefined ? undefined : messageOf(line);
    if (message !== undefined) told?.(message);
    else if (said === undefined) text.push(line);
    else said(line);
  });
  createInterface({ input: child.stderr }).on('line', (line) => complaints.length < complaintsMost && complaints.push(line));
  const status = await new Promise<number>((resolve, reject) => {
    child.on('error', reject);
    child.on('close', (code) => resolve(code ?? -1));
  }).finally(() => signal?.removeEventListener('abort', stop));
  signal?.throwIfAborted();
  const isTolerated = status === tolerated.status || complaints.some((line) => tolerated.complaint?.test(line) === true);
  if (status !== 0 && !isTolerated) throw failure(location, complaints, args);
  return { status, text: text.join('\n'), complaints };
}

/** Returns the beginning of a command line that runs a program in a mount namespace of its own, in which the frozen directories have their usual paths. */
function showing(frozen: readonly Frozen[]): readonly string[] {
  if (frozen.length === 0) return [];
  const pairs = frozen.flatMap(({ directory, view }) => [view, directory]);
  return ['unshare', '--mount', '--propagation', 'private', 'sh', '-c', shellProgram(bindMounts), 'sh', ...pairs, '--'];
}

function messageOf(line: string): Fields | undefined {
  try {
    return readJson(line, (value) => fields(value, 'a message of restic'));
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return undefined;
  }
}

/** The reasons that restic gives for a failure, each with the error that tells a user what to do. */
const reasons: readonly (readonly [RegExp, (location: string, line: string) => FarmError])[] = [
  [/failed to execute restic/, () => new FarmError('backup.engine', 'restic, which stores the backups, is not installed', 'apt-get install restic')],
  [
    /wrong password|no key found|empty password|an empty password/i,
    (location) =>
      new FarmError('backup.password', `this password does not open ${location}`, 'name the file with the right one: --password-file FILE, or `password_file`'),
  ],
  [
    /Resolving password failed/,
    (location, line) =>
      new FarmError(
        'backup.password',
        `the password of ${location} cannot be read: ${line.replace(/^.*Fatal: /, '')}`,
        'put your copy there, or name it: --password-file FILE',
      ),
  ],
  [
    /already locked/,
    (location, line) =>
      new FarmError('backup.locked', `another program works on ${location}: ${line.replace(/^.*(?=repo)/, '')}`, 'wait until it has ended, and try again'),
  ],
  [
    /no space left|disk quota exceeded/i,
    (location) => new FarmError('backup.full', `there is no room left in ${location}`, 'make room there, and run it again: what was stored already is used'),
  ],
  [
    /Is there a repository at|unable to open config file|repository does not exist/,
    (location) => new FarmError('backup.missing', `there are no backups in ${location}`, 'check the place, and whether its disk is mounted'),
  ],
  [
    /ciphertext verification failed|invalid data returned|is damaged|hash does not match|not found in repository|not found in index|unexpected EOF/,
    (location, line) => new FarmError('backup.damaged', `${location} is damaged: ${line}`, 'farm verify names the files that are lost'),
  ],
];

function failure(location: string, complaints: readonly string[], args: readonly string[]): FarmError {
  for (const [pattern, make] of reasons) {
    const line = complaints.find((complaint) => pattern.test(complaint));
    if (line !== undefined) return make(location, line);
  }
  const last = complaints.slice(-8).join('\n  ');
  return new FarmError('backup.failed', `restic ${args[0]} has failed:\n  ${last}`, `the place of the backups is ${location}`);
}

/** Returns true if this error says that the repository has not been made yet. */
export function isMissing(error: unknown): boolean {
  return error instanceof FarmError && error.code === 'backup.missing';
}
