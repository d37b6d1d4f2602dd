// Runs mmdebstrap(1), which installs packages of Debian or Ubuntu and writes a tar of the root file system.
// Kernel, loaders and busybox come in the same tar, in a directory of their own.
import { spawn } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { FarmError, sentence, systemCode } from '../../base/errors.ts';
import { run } from '../../base/processes.ts';
import { shellProgram } from '../../base/shell.ts';
import checkKernel from '../../helpers/image-check-kernel.sh' with { type: 'text' };
import mergeUsr from '../../helpers/image-merge-usr.sh' with { type: 'text' };
import unpackKernel from '../../helpers/image-unpack-kernel.sh' with { type: 'text' };
import { noSuchKernel } from '../boot/kernel-packages.ts';
import { loaderPackages } from '../boot/loader-packages.ts';
import { isSystemError, saysNoRoom } from '../failure.ts';
import { distributions, hostMirror, sourceLines } from '../mirror.ts';
import type { Recipe } from '../recipe.ts';
import { aptFailure } from './apt-failure.ts';
import { localeArguments } from './locale-arguments.ts';

/**
 * Directory in the tar for files that belong beside the root: `kernel/`, `busybox/`, and each loader's package, as dpkg-deb unpacks them, and the list
 * `packages`.
 */
export const asideName = '.farm-build';

/** Beginning of a line with the names of kernels, among the complaints of the hooks. */
const kernelsMark = 'farm-kernels:';

/** Lines of mmdebstrap about itself, not about the progress. */
const uninteresting = /tempdir|signed-by|chosen format|chroot architecture|running --customize-hook|^(done|success)/;

interface BootstrapOptions {
  /**
   * Parent of mmdebstrap's own directory, which takes as much room as the root. In a user namespace mmdebstrap uses the system's directory instead, because
   * its files belong to other users there.
   */
  readonly temporaryDirectory: string;
  readonly onProgress: (detail: string) => void;
  readonly signal: AbortSignal;
}

/**
 * Starts mmdebstrap and hands its tar to `consume`. Throws `FarmError` `image.privilege`, `program.missing`, `program.failed`. When this throws, or `signal`
 * aborts, mmdebstrap has ended.
 */
export async function bootstrap<T>(recipe: Recipe, options: BootstrapOptions, consume: (tar: Readable) => Promise<T>): Promise<T> {
  await run('mmdebstrap', ['--version'], { signal: options.signal });
  if (recipe.base === 'busybox') await run('depmod', ['--version'], { signal: options.signal }); // part of kmod, which a root of busybox does not have
  const mode = await chooseMode();
  const args = bootstrapArguments(recipe, mode);
  const temporary = mode === 'root' ? { TMPDIR: options.temporaryDirectory } : {};
  options.signal.throwIfAborted();
  // As root, mmdebstrap mounts the server's /dev/shm, /sys and more below its directory, and leaves them there when it is interrupted: namespaces of its own
  // end with it. In a user namespace it has those anyway. `detached`, because mmdebstrap sends SIGHUP to its whole group when it fails.
  const command = mode === 'root' ? ['unshare', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc', 'mmdebstrap'] : ['mmdebstrap'];
  const child = spawn(command[0] ?? '', [...command.slice(1), ...args], {
    env: { ...process.env, ...temporary, SOURCE_DATE_EPOCH: String(recipe.epoch), LC_ALL: 'C.UTF-8' },
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: true,
  });
  // SIGKILL ends mmdebstrap where everything that it would clean up is in our directory; elsewhere SIGTERM does, like Ctrl-C in a terminal.
  const stop = (): void => {
    if (child.pid !== undefined && child.exitCode === null && child.signalCode === null) process.kill(-child.pid, mode === 'root' ? 'SIGKILL' : 'SIGTERM');
  };
  options.signal.addEventListener('abort', stop, { once: true });
  const complaints: string[] = [];
  let partial = '';
  let isFull = false;
  let heard = performance.now();
  const looks = setInterval(() => {
    if (performance.now() - heard < silent || hasRoom(mode === 'root' ? options.temporaryDirectory : tmpdir())) return;
    isFull = true;
    stop();
  }, lookEvery);
  child.stderr.setEncoding('utf8').on('data', (chunk: string) => {
    heard = performance.now();
    const lines = (partial + chunk).split(/[\r\n]+/);
    partial = lines.pop() ?? '';
    for (const line of lines) {
      const note = /^I: (.*)/.exec(line)?.[1];
      isFull ||= saysNoRoom(line); // this line comes long before the last ones
      if (note === undefined) complaints.push(line);
      else if (!uninteresting.test(note)) options.onProgress(note);
    }
    complaints.splice(0, Math.max(0, complaints.length - quotedLines));
  });
  const ended = new Promise<string>((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code, signal) => {
      clearInterval(looks);
      options.signal.removeEventListener('abort', stop);
      resolve(signal ?? String(code));
    });
  });
  const consumed = consume(child.stdout);
  consumed.catch(() => child.stdout.destroy()); // otherwise mmdebstrap would wait for ever with a full pipe
  const [result, status] = await Promise.allSettled([consumed, ended]);
  options.signal.throwIfAborted();
  if (status.status === 'rejected') throw status.reason;
  // A wrong tar is a consequence if mmdebstrap failed first, and the cause if its pipe was closed.
  if (result.status === 'rejected' && (result.reason instanceof FarmError || isSystemError(result.reason))) throw result.reason;
  if (status.value !== '0') throw failure(recipe, args, status.value, isFull ? [...complaints, 'No space left on device'] : complaints);
  if (result.status === 'rejected') throw result.reason;
  return result.value;
}

/** Returns the error for an mmdebstrap that has ended with `status`. */
function failure(recipe: Recipe, args: readonly string[], status: string, complaints: readonly string[]): FarmError {
  const kernels = complaints.find((line) => line.startsWith(kernelsMark))?.slice(kernelsMark.length);
  if (kernels !== undefined) return noSuchKernel(recipe.suite, recipe.kernel, kernels.trim().split(' '));
  const known = complaints.some(saysNoRoom) ? undefined : aptFailure(complaints, recipe.suite);
  const call = args.filter((arg) => !arg.includes('\n')).join(' ');
  return known ?? new FarmError('program.failed', `mmdebstrap ended with ${status}:\n  ${complaints.join('\n  ')}`, `the call was: mmdebstrap ${call}`);
}

/**
 * Time without output after which the disk is checked, in milliseconds: with no room for its lists, apt-get 2.6 and its methods may wait for each other for
 * ever.
 */
const silent = 15_000;
const lookEvery = 5000;
/** Bytes below which there is no room for any package. */
const roomLeast = 2 ** 20;

function hasRoom(directory: string): boolean {
  const { bavail, bsize } = statfsSync(directory);
  return bavail * bsize >= roomLeast;
}

/** Lines of mmdebstrap's complaints that are quoted when it fails. */
const quotedLines = 8;

function bootstrapArguments(recipe: Recipe, mode: 'root' | 'unshare'): string[] {
  const { base, distribution, suite, kernel } = recipe;
  const mirror = recipe.mirror ?? hostMirror(distribution, hostSources());
  const loaders = loaderPackages(distribution).join(' ');
  return [
    `--mode=${mode}`,
    `--variant=${base === 'busybox' ? 'extract' : 'minbase'}`,
    '--format=tar',
    '--architectures=amd64',
    `--keyring=${keyringOf(recipe)}`,
    ...(recipe.packages.length === 0 ? [] : [`--include=${recipe.packages.join(',')}`]),
    '--aptopt=APT::Install-Recommends "false"',
    '--dpkgopt=force-unsafe-io', // an interrupted build leaves nothing behind, so dpkg need not wait for the disk after each file
    ...recipe.exclude.map((pattern) => `--dpkgopt=path-exclude=${pattern}`),
    ...localeArguments(recipe),
    ...(base === 'busybox' ? [`--setup-hook=${shellProgram(mergeUsr)}`] : []),
    `--extract-hook=${shellProgram(checkKernel, { kernel, marker: kernelsMark })}`,
    // mmdebstrap runs no customize hooks if nothing is installed.
    `--${base === 'busybox' ? 'extract' : 'customize'}-hook=${shellProgram(unpackKernel, { kernel, base, loaders, aside_name: asideName })}`,
    suite,
    '-',
    ...sourceLines(distribution, suite, mirror, recipe.components, recipe.security),
  ];
}

/**
 * Returns the file with the keys of the distribution. Throws `image.keyring` if it is missing: apt would say about every index that its signature cannot be
 * verified.
 */
function keyringOf(recipe: Recipe): string {
  const { keyring, keyringPackage } = distributions[recipe.distribution];
  const path = recipe.keyring ?? keyring;
  if (existsSync(path)) return path;
  throw new FarmError(
    'image.keyring',
    `there is no ${path}, with which apt checks the packages of ${recipe.distribution}`,
    recipe.keyring === undefined
      ? `install ${keyringPackage}, on Debian 12 that of Debian 13; or name the file with keyring: in the recipe`
      : 'correct the recipe',
  );
}

export function hostSources(): string[] {
  const read = (path: string): string => {
    try {
      return readFileSync(path, 'utf8');
    } catch (error) {
      if (systemCode(error) === 'ENOENT') return '';
      throw error;
    }
  };
  let names: string[] = [];
  try {
    names = readdirSync('/etc/apt/sources.list.d').filter((name) => /\.(list|sources)$/.test(name));
  } catch (error) {
    if (systemCode(error) !== 'ENOENT') throw error;
  }
  return [read('/etc/apt/sources.list'), ...names.sort().map((name) => read(join('/etc/apt/sources.list.d', name)))];
}

/** Chooses how scripts of packages get root: as root in a chroot, else in a user namespace, if this user may make one with more than one id. */
async function chooseMode(): Promise<'root' | 'unshare'> {
  if (process.geteuid?.() === 0) return 'root';
  try {
    await run('unshare', ['--user', '--map-auto', '--map-root-user', 'true']);
    return 'unshare';
  } catch (error) {
    throw new FarmError(
      'image.privilege',
      `an image is built by root or in a user namespace, and this user can make none (${sentence(error)})`,
      'run it with sudo; or apt-get install uidmap, and give the user a range of ids in /etc/subuid and /etc/subgid (subuid(5))',
      error,
    );
  }
}
