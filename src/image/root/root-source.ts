// Reads an existing root file system, from a directory or tar file, as a tar stream.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, lstatSync, openSync, readSync, realpathSync, statSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import type { Readable } from 'node:stream';
import { errorMessage, FarmError, systemCode } from '../../base/errors.ts';
import { installHint } from '../../base/processes.ts';
import { isSystemError } from '../failure.ts';
import { detectCompression, magicBytes } from './decompress.ts';

export interface RootSource {
  readonly kind: 'directory' | 'tar';
  readonly path: string;
  /** Maximum unpacked size of a tar; by default limited only by disk space. */
  readonly maxBytes?: number;
}

/** Finds out whether `path` is a directory or a file. Throws `image.source`. */
export function rootSource(path: string): RootSource {
  try {
    const stats = statSync(path);
    if (stats.isDirectory()) return { kind: 'directory', path };
    if (stats.isFile()) return { kind: 'tar', path };
  } catch (error) {
    if (systemCode(error) !== 'ENOENT' && systemCode(error) !== 'ENOTDIR') throw error;
  }
  throw new FarmError(
    'image.source',
    `${path} is neither a directory nor a file`,
    'name a root directory or a tar of one',
  );
}

// Exclude runtime state, but keep the mount points.
const runtimeExcludes = ['proc', 'sys', 'dev', 'run', 'tmp'].map((name) => `--exclude=./${name}/*`);
/** Included even when they are separate file systems, unlike user data in /home and /srv. */
const systemDirectories = [
  'boot',
  'opt',
  'root',
  'usr',
  'usr/local',
  'var',
  'var/cache',
  'var/lib',
  'var/log',
  'var/spool',
];

/** Returns the system directories that are separate file systems or subvolumes. */
export function separateMounts(
  directory: string,
  deviceOf: (path: string) => number | undefined = deviceAt,
): readonly string[] {
  return systemDirectories.filter((part) => {
    const device = deviceOf(join(directory, part));
    return device !== undefined && device !== deviceOf(dirname(join(directory, part)));
  });
}

/** Returns a directory's device number; undefined for a symlink or missing path. */
function deviceAt(path: string): number | undefined {
  const stats = lstatSync(path, { throwIfNoEntry: false });
  return stats?.isDirectory() === true ? stats.dev : undefined;
}

const fromDirectory = [
  '--create',
  '--format=pax',
  '--sort=name',
  '--numeric-owner',
  '--xattrs',
  '--xattrs-include=*',
  '--acls',
  '--one-file-system',
  ...runtimeExcludes,
];

/** gzip(1) status for trailing data, as on a tape. The archive is complete. */
const gzipTrailingGarbage = 2;

/**
 * tar(1)'s exit status when files changed while being read, such as a running system's logs. The archive is still
 * complete.
 */
const tarFilesChanged = 1;

/**
 * Passes the tar to `consume`, omitting the `excluded` directories. Throws `program.missing`, `program.failed` or an
 * error from `consume`.
 */
export async function readRoot<T>(
  { kind, path }: RootSource,
  excluded: readonly string[],
  signal: AbortSignal,
  consume: (tar: Readable) => Promise<T>,
): Promise<T> {
  if (kind === 'tar') {
    const packer = detectCompression(readMagic(path));
    const args = packer === undefined ? ['--', path] : ['--decompress', '--stdout', '--', path];
    try {
      return await readProgramTar(
        packer ?? 'cat',
        args,
        path,
        signal,
        consume,
        packer === 'gzip' ? [0, gzipTrailingGarbage] : [0],
      );
    } catch (error) {
      if (packer === undefined || !(error instanceof FarmError) || error.code !== 'program.failed') throw error;
      throw new FarmError(
        error.code,
        `${path} cannot be unpacked: ${error.message}`,
        'copy or pack it again: the file is damaged or incomplete',
        error,
      );
    }
  }
  const args = [
    ...fromDirectory,
    '--no-wildcards',
    ...excluded.flatMap((each) => relativeIfInside(path, each)).map((each) => `--exclude=./${each}`),
    '--directory',
    path,
    '.',
  ];
  args.push(...separateMounts(path).map((part) => `./${part}`));
  return readProgramTar('tar', args, path, signal, consume, [0, tarFilesChanged]);
}

/** What a program prints when its reader closes the pipe or socket early. */
const brokenPipePattern = /Broken pipe|Connection reset by peer/;

/** Maps a tar parse error to `image.source`. */
function invalidTarError(path: string, error: unknown): unknown {
  if (error instanceof FarmError || isSystemError(error)) return error;
  return new FarmError(
    'image.source',
    `${path} is not a valid tar: ${errorMessage(error)}`,
    'name a root directory or a tar of one',
    error,
  );
}

function relativeIfInside(directory: string, path: string): readonly string[] {
  const relativePath = relative(realpathSync(directory), realpathSync(path));
  return relativePath === '' || relativePath.split('/')[0] === '..' ? [] : [relativePath];
}

/** Runs a program that outputs a tar. `path` is used in messages. Throws like `readRoot`. */
export async function readProgramTar<T>(
  program: string,
  args: readonly string[],
  path: string,
  signal: AbortSignal,
  consume: (tar: Readable) => Promise<T>,
  okStatuses: readonly number[] = [0],
): Promise<T> {
  const child = spawn(program, args, {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { ...process.env, LC_ALL: 'C' },
    signal,
  });
  const stderrChunks: Buffer[] = [];
  child.stderr.on('data', (chunk: Buffer) => stderrChunks.push(chunk));
  const ended = once(child, 'close');
  const consumed = consume(child.stdout);
  consumed.catch(() => child.stdout.destroy()); // otherwise the child would block on a full pipe
  const [result, ending] = await Promise.allSettled([consumed, ended]);
  signal.throwIfAborted();
  if (ending.status === 'rejected') {
    if (systemCode(ending.reason) === 'ENOENT')
      throw new FarmError('program.missing', `${program} is not installed`, installHint(program), ending.reason);
    throw ending.reason;
  }
  if (result.status === 'rejected' && (result.reason instanceof FarmError || isSystemError(result.reason)))
    throw result.reason;
  const [code, by] = ending.value;
  const stderrText = Buffer.concat(stderrChunks).toString().trim().slice(-2000);
  if (
    result.status === 'rejected' &&
    (by === 'SIGPIPE' || okStatuses.includes(code) || brokenPipePattern.test(stderrText))
  )
    throw invalidTarError(path, result.reason);
  if (!okStatuses.includes(code))
    throw new FarmError('program.failed', `${program} exited with ${by ?? code}:\n  ${stderrText}`);
  if (result.status === 'rejected') throw result.reason;
  return result.value;
}

function readMagic(path: string): Buffer {
  const start = Buffer.alloc(magicBytes);
  const fd = openSync(path, 'r');
  try {
    return start.subarray(0, readSync(fd, start));
  } finally {
    closeSync(fd);
  }
}
