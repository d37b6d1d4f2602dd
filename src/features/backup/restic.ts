// Runs restic, which stores the backups. See restic.readthedocs.io, "Scripting", and src/features/backup/README.md for
// the rationale.

import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { FarmError, hasCode, WireError } from '../../base/errors.ts';
import { refuseHugeFile } from '../../base/files/read-input.ts';
import { installCommand } from '../../base/installed/packages.ts';
import { isObject, type JsonObject, readJson } from '../../base/json/read.ts';
import { shellProgram } from '../../base/shell.ts';
import type { Frozen } from './frozen-paths.ts';
import bindMounts from './scripts/bind-mounts.sh' with { type: 'text' };

/** A restic repository and its credentials. */
export interface Repository {
  /** The repository in restic's syntax: `local:/mnt/backup`, `sftp:backup@nas:/srv/lab`. */
  readonly location: string;
  /** Undefined if restic gets the password from the environment. */
  readonly passwordFile: string | undefined;
  /** restic's index cache directory; undefined for the user's default. */
  readonly cache: string | undefined;
}

export interface ResticOptions {
  readonly cwd?: string;
  /** Directories that restic reads from their snapshots. */
  readonly frozen?: readonly Frozen[];
  readonly signal?: AbortSignal | undefined;
  /** Yields the standard input. */
  readonly input?: (() => Iterable<Buffer>) | undefined;
  /** Reads the standard output, which then is not taken as lines. */
  readonly readOutput?: (output: AsyncIterable<Buffer>) => Promise<void>;
  /** Receives each line not passed to `onMessage`. */
  readonly onLine?: (line: string) => void;
  /** Called for each JSON line that restic prints. */
  readonly onMessage?: (message: JsonObject) => void;
}

/** Identifies a partial failure by exit status or stderr. */
interface Tolerated {
  readonly status?: number;
  readonly stderr?: RegExp;
}

interface ResticResult {
  readonly status: number;
  /** Stdout not consumed by a callback. */
  readonly text: string;
  readonly stderrLines: readonly string[];
}

/** A damaged repository can produce an error for every file. */
const maxStderrLines = 100_000;

/** The errors of writing to a program that has ended. */
const closedCodes = ['EPIPE', 'ECONNRESET', 'ERR_STREAM_PREMATURE_CLOSE', 'ERR_STREAM_DESTROYED'];

/** restic's exit status when some files were unreadable. */
export const incompleteExitStatus = 3;

/**
 * Runs a restic command, accepting `tolerated` failures. Throws `FarmError` `backup.*`, or the signal's reason. Stale
 * locks are removed; `backup.locked` means a live holder.
 */
export async function restic(
  repository: Repository,
  args: readonly string[],
  options: ResticOptions = {},
  tolerated: Tolerated = {},
): Promise<ResticResult> {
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
  { cwd, frozen = [], signal, input, readOutput, onMessage, onLine }: ResticOptions,
  tolerated: Tolerated,
): Promise<ResticResult> {
  const { RESTIC_PASSWORD, RESTIC_PASSWORD_COMMAND, RESTIC_PASSWORD_FILE, ...others } = process.env;
  // restic would read a file of any size into memory.
  if (passwordFile !== undefined) refuseHugeFile(passwordFile);
  const given = { RESTIC_PASSWORD, RESTIC_PASSWORD_COMMAND, RESTIC_PASSWORD_FILE };
  const env = {
    ...others,
    ...(passwordFile === undefined ? given : { RESTIC_PASSWORD_FILE: passwordFile }),
    ...(cache === undefined ? {} : { RESTIC_CACHE_DIR: cache }),
    // Otherwise restic would resolve the symlinks in `cwd`, and absolute patterns would not match.
    ...(cwd === undefined ? {} : { PWD: cwd }),
    RESTIC_REPOSITORY: location,
    RESTIC_PROGRESS_FPS: '4',
  };
  // restic must die with this process: an orphaned backup would be inconsistent.
  const child = spawn('setpriv', ['--pdeathsig', 'INT', ...bindMountPrefix(frozen), 'restic', ...args], {
    cwd,
    env,
  });
  const stop = (): void => void child.kill('SIGINT');
  signal?.addEventListener('abort', stop, { once: true });
  const text: string[] = [];
  const stderrLines: string[] = [];
  const onOutputLine = (line: string): void => {
    const message = onMessage === undefined ? undefined : messageOf(line);
    if (message !== undefined) onMessage?.(message);
    else if (onLine === undefined) text.push(line);
    else onLine(line);
  };
  if (readOutput === undefined) createInterface({ input: child.stdout }).on('line', onOutputLine);
  /** The errors of `input` and `readOutput`. */
  const ownErrors: unknown[] = [];
  const streams = Promise.all([
    // If restic does not read its input, its exit status says why.
    input === undefined
      ? child.stdin.end()
      : pipeline(Readable.from(input(), { objectMode: false }), child.stdin).catch(
          (error: unknown) => hasCode(error, closedCodes) || ownErrors.push(error),
        ),
    readOutput?.(child.stdout.iterator({ destroyOnReturn: false }))
      .catch((error: unknown) => {
        ownErrors.push(error);
        if (!child.stdout.readableEnded) stop();
      })
      .finally(() => child.stdout.removeAllListeners('readable').resume()),
  ]);
  createInterface({ input: child.stderr }).on(
    'line',
    (line) => stderrLines.length < maxStderrLines && stderrLines.push(line),
  );
  const status = await new Promise<number>((resolve, reject) => {
    child.on('error', reject);
    child.on('close', (code) => resolve(code ?? -1));
  }).finally(() => signal?.removeEventListener('abort', stop));
  await streams;
  signal?.throwIfAborted();
  // A `WireError` may only be the effect of restic's own failure.
  const [ownError] = ownErrors;
  if (ownError !== undefined && (status === 0 || !(ownError instanceof WireError))) throw ownError;
  const isTolerated = status === tolerated.status || stderrLines.some((line) => tolerated.stderr?.test(line) === true);
  if (status !== 0 && !isTolerated) throw failure(location, stderrLines, args);
  return { status, text: text.join('\n'), stderrLines };
}

/**
 * Returns a command prefix that runs a program in a private mount namespace, with snapshots mounted over their original
 * directories.
 */
function bindMountPrefix(frozen: readonly Frozen[]): readonly string[] {
  if (frozen.length === 0) return [];
  const pairs = frozen.flatMap(({ directory, view }) => [view, directory]);
  return ['unshare', '--mount', '--propagation', 'private', 'sh', '-c', shellProgram(bindMounts), 'sh', ...pairs, '--'];
}

function messageOf(line: string): JsonObject | undefined {
  try {
    return readJson(line, (value) => (isObject(value) ? value : undefined));
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return undefined;
  }
}

/** Maps restic's error output to errors with hints. */
const reasons: readonly (readonly [RegExp, (location: string, line: string) => FarmError])[] = [
  [
    /failed to execute restic/,
    () =>
      new FarmError('backup.engine', 'restic, which stores the backups, is not installed', installCommand('restic')),
  ],
  [
    /wrong password|no key found|empty password|an empty password/i,
    (location) =>
      new FarmError(
        'backup.password',
        `this password does not open ${location}`,
        'name the file with the right password: --password-file FILE, or `password_file`',
      ),
  ],
  [
    /Resolving password failed/,
    (location, line) =>
      new FarmError(
        'backup.password',
        `the password of ${location} cannot be read: ${line.replace(/^.*Fatal: /, '')}`,
        'put your copy of the password file there, or name it: --password-file FILE',
      ),
  ],
  [
    /already locked/,
    (location, line) =>
      new FarmError(
        'backup.locked',
        `another program is using ${location}: ${line.replace(/^.*(?=repo)/, '')}`,
        'wait until it has ended, and try again',
      ),
  ],
  [
    /no space left|disk quota exceeded/i,
    (location) =>
      new FarmError(
        'backup.full',
        `there is no space left in ${location}`,
        'free some space and run it again: data already stored is reused',
      ),
  ],
  [
    /Is there a repository at|unable to open config file|repository does not exist/,
    (location) =>
      new FarmError(
        'backup.missing',
        `there are no backups in ${location}`,
        'check the place, and whether its disk is mounted',
      ),
  ],
  [
    /ciphertext verification failed|invalid data returned|is damaged|hash does not match|not found in repository|not found in index|unexpected EOF/,
    (location, line) =>
      new FarmError('backup.damaged', `${location} is damaged: ${line}`, 'run farm verify to see which files are lost'),
  ],
];

function failure(location: string, stderrLines: readonly string[], args: readonly string[]): FarmError {
  for (const [pattern, make] of reasons) {
    const line = stderrLines.find((errorText) => pattern.test(errorText));
    if (line !== undefined) return make(location, line);
  }
  const last = stderrLines.slice(-8).join('\n  ');
  return new FarmError(
    'backup.failed',
    `restic ${args[0]} has failed:\n  ${last}`,
    `check the backup destination, ${location}`,
  );
}

/** Returns true if the error means that the repository is not initialized. */
export function isMissing(error: unknown): boolean {
  return error instanceof FarmError && error.code === 'backup.missing';
}
