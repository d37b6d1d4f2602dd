// Runs a command inside a version of an image, in namespaces of its own, on an overlay over root.squashfs.
// Changed files go to `upper`, and the version itself is never written: kernel Documentation/filesystems/overlayfs.rst.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { FarmError } from '../../base/errors.ts';
import { shellProgram } from '../../base/shell.ts';
import enterImage from '../../helpers/image-enter.sh' with { type: 'text' };
import packImage from '../../helpers/image-pack.sh' with { type: 'text' };
import { readProgramTar } from '../root/root-source.ts';

/** A place where commands run on one version, one after the other. */
export interface Inside {
  readonly image: string;
  /** Path of the version's root.squashfs. */
  readonly squashfs: string;
  /** Directory for the layers of the overlay. */
  readonly work: string;
}

const namespaces = ['--mount', '--propagation', 'private', '--uts', '--ipc', '--pid', '--fork', '--kill-child'];

/** Arguments of setpriv that end everything inside, with its mounts, when this process is killed. */
const mortal = ['--pdeathsig', 'KILL'];

/**
 * A shell inside takes the terminal, and cannot give it back to a process group outside of its namespace; a shell with job control around it can. Ctrl-C,
 * too, goes to the command then, and not to this process.
 */
const job = /* sh */ `set -m; setpriv ${mortal.join(' ')} "$@"`;

/** Characters of an error that are kept: a line or two of mount(8). */
const toldMax = 2000;

/** What image-enter.sh writes once the image is mounted. */
const enteredMark = 'farm-image-entered';

/** Makes the place in `work`, which must not exist yet. Throws `image.privilege`, `image.no-ram-root`. */
export function openInside(image: string, versionDirectory: string, work: string): Inside {
  requireRoot();
  const squashfs = join(versionDirectory, 'root.squashfs');
  if (!existsSync(squashfs)) {
    throw new FarmError(
      'image.no-ram-root',
      `${versionDirectory} has no root.squashfs, in which a root is whole`,
      `build the image again: farm image build ${image}`,
    );
  }
  // Only root may enter: the image's set-id programs are in there while it is mounted.
  mkdirSync(work, { mode: 0o700 });
  for (const layer of ['below', 'upper', 'scratch', 'root']) mkdirSync(join(work, layer));
  return { image, squashfs, work };
}

/** Throws `image.privilege` for any user but root. */
export function requireRoot(): void {
  if (process.geteuid?.() === 0) return;
  throw new FarmError('image.privilege', 'only root can mount an image and run commands in it', 'run it with sudo');
}

/**
 * Runs a command as root of the image, on this process's terminal or streams, with the server's network and nothing else of the server. Returns the command's
 * exit status, or 128 and more for the number of a signal. Throws `image.enter` if the command could not be started, or the signal's reason.
 */
export async function runInside(inside: Inside, command: readonly string[], signal: AbortSignal): Promise<number> {
  const script = shellProgram(enterImage, { marker: enteredMark });
  const program = ['unshare', ...namespaces, 'sh', '-c', script, 'farm-image', inside.work, inside.squashfs, inside.image, ...command];
  const child = spawn('setpriv', [...mortal, ...(process.stdin.isTTY ? ['sh', '-c', job, 'farm-job', ...program] : program)], {
    stdio: ['inherit', 'inherit', 'inherit', 'pipe'],
    env: environment(inside.image),
    signal,
    killSignal: 'SIGKILL',
  });
  const ended = once(child, 'close');
  let told = '';
  child.stdio[3]?.on('data', (chunk: Buffer) => {
    told = (told + chunk.toString()).slice(-toldMax);
  });
  const [ending] = await Promise.allSettled([ended]);
  signal.throwIfAborted();
  if (ending.status === 'rejected') throw ending.reason;
  const [code, by] = ending.value;
  if (told.endsWith(`${enteredMark}\n`)) return typeof code === 'number' ? code : 128;
  const why = told.trim() === '' ? `unshare ended with ${by ?? code}` : told.trim();
  throw new FarmError(
    'image.enter',
    `image ${inside.image} cannot be entered: ${why}`,
    'it needs loop devices, squashfs and overlay in the kernel, and images/ on a local file system',
  );
}

/** Returns the command's environment: nothing of the server's but the type of its terminal. */
function environment(image: string): NodeJS.ProcessEnv {
  return {
    PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
    HOME: '/root',
    USER: 'root',
    LOGNAME: 'root',
    LANG: 'C.UTF-8',
    TERM: process.env['TERM'] ?? 'dumb',
    FARM_IMAGE: image,
    debian_chroot: image, // shown in the prompt of Debian's bash
    PS1: `(${image}) \\w # `,
  };
}

/** Returns true if any file was written. */
export function hasChanges({ work }: Inside): boolean {
  return readdirSync(join(work, 'upper')).length > 0;
}

/** Hands the changed root to `consume`, as a tar in which no time is later than `epoch`. Throws `program.failed`. */
export async function readChanged<T>(inside: Inside, epoch: number, signal: AbortSignal, consume: (tar: Readable) => Promise<T>): Promise<T> {
  const args = [...namespaces, 'sh', '-c', shellProgram(packImage), 'farm-image', inside.work, inside.squashfs, String(epoch)];
  return readProgramTar('unshare', args, inside.image, signal, consume);
}
