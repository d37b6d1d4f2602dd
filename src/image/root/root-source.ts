// Reads an existing root file system, from a directory or tar file, as a tar stream.
import { lstatSync, readSync, realpathSync, statSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import type { Readable } from 'node:stream';
import { errorMessage, FarmError, hasCode } from '../../base/errors.ts';
import { openDescriptor } from '../../base/files/descriptor.ts';
import { failureOf, startProgram } from '../../base/processes.ts';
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
    if (!hasCode(error, ['ENOENT', 'ENOTDIR'])) throw error;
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
  const { stdin, stdout, ended } = startProgram(program, args, { env: { ...process.env, LC_ALL: 'C' }, signal });
  stdin.end();
  const consumed = consume(stdout);
  consumed.catch(() => stdout.destroy()); // otherwise the child would block on a full pipe
  const [result] = await Promise.allSettled([consumed, ended]);
  signal.throwIfAborted();
  const failure = await failureOf(ended);
  const isOk = failure === undefined || okStatuses.includes(Number(failure.exitStatus));
  if (result.status === 'fulfilled') {
    if (isOk) return result.value;
  } else if (result.reason instanceof FarmError || isSystemError(result.reason)) {
    throw result.reason;
  } else if (isOk || failure.exitStatus === 'SIGPIPE' || brokenPipePattern.test(failure.stderr.join('\n'))) {
    throw invalidTarError(path, result.reason);
  }
  throw failure;
}

function readMagic(path: string): Buffer {
  const start = Buffer.alloc(magicBytes);
  using file = openDescriptor(path, 'r');
  return start.subarray(0, readSync(file.fd, start));
}
