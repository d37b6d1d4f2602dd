// Runs a command in an image version, in private namespaces, on an overlayfs over root.squashfs. Changes go to `upper`;
// the version is never modified.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { FarmError } from '../../base/errors.ts';
import { missingCapabilities } from '../../base/installed/privileges.ts';
import { shellProgram } from '../../base/shell.ts';
import { proxyVariables } from '../apt/proxy.ts';
import mountRoot from '../root/mount-root.sh' with { type: 'text' };
import { readProgramTar } from '../root/root-source.ts';
import type { Bind } from './binds.ts';
import { kernelTools, withoutInitrd } from './kernel-tools.ts';
import enterImage from './scripts/enter.sh' with { type: 'text' };
import packImage from './scripts/pack.sh' with { type: 'text' };

/** Workspace for running a command on one version. */
export interface ImageChroot {
  readonly image: string;
  /** Release of the image's kernel. */
  readonly release: string;
  readonly versionDirectory: string;
  /** Directory for the layers of the overlay. */
  readonly work: string;
}

const namespaces = ['--mount', '--propagation', 'private', '--uts', '--ipc', '--pid', '--fork', '--kill-child'];

/** setpriv arguments that tear down the chroot and its mounts if this process is killed. */
const dieWithParentArgs = ['--pdeathsig', 'KILL'];

/**
 * A shell in the PID namespace cannot return the terminal to a process group outside it, so wrap it in a shell with job
 * control. This also directs Ctrl-C to the command.
 */
const jobControlScript = /* sh */ `set -m; setpriv ${dieWithParentArgs.join(' ')} "$@"`;

/** enter.sh copies the workspace's tools/ to /run/farm-tools. */
const aptConfigName = 'apt.conf';

/** A line or two from mount(8). */
const maxErrorLength = 2000;

/** The line that enter.sh writes once the image is mounted. */
const enteredMark = 'farm-image-entered';

/** The exit status of enter.sh if the target of a bind is unusable. */
const badTargetStatus = 65;

/** Creates the workspace in `work`, which must not exist. Throws `image.privilege`, `image.no-ram-root`. */
export function openChroot(image: string, versionDirectory: string, release: string, work: string): ImageChroot {
  requireRoot();
  if (!existsSync(join(versionDirectory, 'root.squashfs'))) {
    throw new FarmError(
      'image.no-ram-root',
      `${versionDirectory} has no root.squashfs, which farm needs to run commands in an image`,
      `build the image again: farm image build ${image}`,
    );
  }
  // Root only: the mounted image contains set-id programs.
  mkdirSync(work, { mode: 0o700 });
  for (const layer of ['below', 'upper', 'scratch', 'root', 'tools']) mkdirSync(join(work, layer));
  for (const [name, text] of Object.entries({ ...kernelTools, release: `${release}\n` }))
    writeFileSync(join(work, 'tools', name), text);
  return { image, release, versionDirectory, work };
}

/**
 * Gives the image's apt these lines of apt.conf and of auth.conf. They are on a tmpfs there, and the image's own
 * settings win.
 */
export function lendAptConfig({ work, versionDirectory }: ImageChroot, config: string, passwords: string): void {
  const lendsPasswords = passwords !== '' && !existsSync(join(versionDirectory, 'root/etc/apt/auth.conf'));
  if (lendsPasswords) writeFileSync(join(work, 'tools/auth.conf'), passwords);
  const lines = config + (lendsPasswords ? 'Dir::Etc::netrc "/run/farm-tools/auth.conf";\n' : '');
  if (lines !== '') writeFileSync(join(work, 'tools', aptConfigName), lines);
}

/** Throws `image.privilege` for any user but root. */
export function requireRoot(): void {
  if (process.geteuid?.() === 0) return;
  throw new FarmError('image.privilege', 'only root can mount an image and run commands in it', 'run it with sudo');
}

/**
 * Runs a command as root in the image, sharing only stdio, the network and `binds` with the host. Returns its exit
 * status (128 or more for a signal). Throws `image.enter` or `image.bind` if setup fails, or the abort reason.
 */
export async function runInChroot(
  inside: ImageChroot,
  command: readonly string[],
  binds: readonly Bind[],
  signal: AbortSignal,
): Promise<number> {
  const script = shellProgram(mountRoot + enterImage, { marker: enteredMark });
  const parentsFirst = [...binds].sort((a, b) => a.target.length - b.target.length);
  const program = [
    'unshare',
    ...namespaces,
    'sh',
    '-c',
    script,
    'farm-image',
    inside.work,
    inside.versionDirectory,
    inside.image,
    ...parentsFirst.flatMap(({ source, target, access }) => [source, target, access]),
    '--',
    ...command,
  ];
  const child = spawn(
    'setpriv',
    [...dieWithParentArgs, ...(process.stdin.isTTY ? ['sh', '-c', jobControlScript, 'farm-job', ...program] : program)],
    {
      stdio: ['inherit', 'inherit', 'inherit', 'pipe'],
      env: environment(inside),
      signal,
      killSignal: 'SIGKILL',
    },
  );
  const ended = once(child, 'close');
  let setupOutput = '';
  child.stdio[3]?.on('data', (chunk: Buffer) => {
    setupOutput = (setupOutput + chunk.toString()).slice(-maxErrorLength);
  });
  const [ending] = await Promise.allSettled([ended]);
  signal.throwIfAborted();
  if (ending.status === 'rejected') throw ending.reason;
  const [code, by] = ending.value;
  if (setupOutput.endsWith(`${enteredMark}\n`)) return typeof code === 'number' ? code : 128;
  const why = setupOutput.trim() === '' ? `unshare exited with ${by ?? code}` : setupOutput.trim();
  if (code === badTargetStatus)
    throw new FarmError('image.bind', `image ${inside.image}: ${why}`, 'name another target, such as /mnt/files');
  if (missingCapabilities(['CAP_SYS_ADMIN']).length > 0)
    throw new FarmError(
      'image.privilege',
      'mounting an image needs CAP_SYS_ADMIN, which root lacks here',
      'start the container with --privileged, or put the commands under scripts: in the recipe',
    );
  throw new FarmError(
    'image.enter',
    `image ${inside.image} cannot be entered: ${why}`,
    'check that the kernel has loop devices, squashfs and overlay, and that images/ is on a local file system',
  );
}

/** A clean environment; only TERM and the proxy are inherited. */
function environment({ image, release, work }: ImageChroot): NodeJS.ProcessEnv {
  return {
    PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
    HOME: '/root',
    USER: 'root',
    LOGNAME: 'root',
    LANG: 'C.UTF-8',
    TERM: process.env['TERM'] ?? 'dumb',
    FARM_IMAGE: image,
    FARM_KERNEL: release,
    ...withoutInitrd,
    ...proxyVariables(),
    ...(existsSync(join(work, 'tools', aptConfigName)) && { APT_CONFIG: `/run/farm-tools/${aptConfigName}` }),
    debian_chroot: image, // shown in the prompt of Debian's bash
    PS1: `(${image}) \\w # `,
  };
}

/** Returns true if any file was written. */
export function hasChanges({ work }: ImageChroot): boolean {
  return readdirSync(join(work, 'upper')).length > 0;
}

/** Streams the modified root to `consume` as a tar, with timestamps clamped to `epoch`. Throws `program.failed`. */
export async function readChangedRoot<T>(
  inside: ImageChroot,
  epoch: number,
  signal: AbortSignal,
  consume: (tar: Readable) => Promise<T>,
): Promise<T> {
  const args = [
    ...namespaces,
    'sh',
    '-c',
    shellProgram(mountRoot + packImage),
    'farm-image',
    inside.work,
    inside.versionDirectory,
    String(epoch),
  ];
  return readProgramTar('unshare', args, inside.image, signal, consume);
}
