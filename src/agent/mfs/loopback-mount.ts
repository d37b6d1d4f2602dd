// Mounts and unmounts the agent's NFS exports on 127.0.0.1. See mount(8), umount(8), nfs(5).
import { mkdir, readFile } from 'node:fs/promises';
import { errorMessage, FarmError } from '../../base/errors.ts';
import { run } from '../../base/processes.ts';

/** Ample, since the server is this process. */
const commandTimeoutMs = 30_000;

/** Lets `mount` replace any mount that a killed agent has left on `at`. Throws `FarmError` `hpc.mount`. */
export async function replaceMount(at: string, mount: () => Promise<void>): Promise<void> {
  try {
    if (isNfsMount(await readFile('/proc/self/mountinfo', 'utf8'), at)) await unmount(at);
    await mkdir(at, { recursive: true });
    await mount();
  } catch (error) {
    throw mountError(at, error);
  }
}

/** Mounts the export `path` on `at`. Throws `FarmError` `program.failed`. */
export async function mountLoopback(at: string, port: number, path: string, options: string): Promise<void> {
  // -i keeps mount(8) from running mount.nfs, which is in nfs-common and missing on nodes; the kernel calls MOUNT itself.
  const args = ['-i', '-t', 'nfs', '-o', `${options},port=${port},mountport=${port}`, `127.0.0.1:${path}`, at];
  await run('mount', args, { signal: AbortSignal.timeout(commandTimeoutMs) });
}

export function mountError(at: string, error: unknown): FarmError {
  return new FarmError(
    'hpc.mount',
    `${at} cannot be mounted: ${errorMessage(error)}`,
    'it needs root and a kernel with an NFS client: modprobe nfsv3',
    error,
  );
}

/** -l (lazy) succeeds even if the mount is busy. -c skips path canonicalization, which hangs on a dead server. */
export async function unmount(at: string): Promise<void> {
  await run('umount', ['-i', '-c', '-l', at], { signal: AbortSignal.timeout(commandTimeoutMs) });
}

/** Returns true if proc_pid_mountinfo(5) has an NFS mount at `at`. */
export function isNfsMount(mountinfo: string, at: string): boolean {
  return mountinfo.split('\n').some((line) => {
    const [before = '', after = ''] = line.split(' - ');
    return before.split(' ')[4] === at && /^nfs4? /.test(after);
  });
}
