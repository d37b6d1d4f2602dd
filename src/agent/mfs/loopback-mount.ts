// Mounts on this machine what its own agent serves by NFS on 127.0.0.1, and unmounts it: mount(8), umount(8), nfs(5).
import { mkdir, readFile } from 'node:fs/promises';
import { FarmError, sentence } from '../../base/errors.ts';
import { run } from '../../base/processes.ts';

/** Longest run of mount(8) and umount(8), in milliseconds. The server that they ask is this program, which answers at once. */
const commandTimeout = 30_000;

/** Mounts `path` of the NFS server on `port` at `at`. First unmounts what an agent that was killed has left there. Throws `FarmError` `hpc.mount`. */
export async function mountLoopback(at: string, port: number, path: string, options: string): Promise<void> {
  try {
    if (isNfsMount(await readFile('/proc/self/mountinfo', 'utf8'), at)) await unmount(at);
    await mkdir(at, { recursive: true });
    // -i keeps mount(8) from running mount.nfs, which is in nfs-common and missing on nodes; the kernel calls MOUNT itself.
    const args = ['-i', '-t', 'nfs', '-o', `${options},port=${port},mountport=${port}`, `127.0.0.1:${path}`, at];
    await run('mount', args, { signal: AbortSignal.timeout(commandTimeout) });
  } catch (error) {
    throw mountError(at, error);
  }
}

export function mountError(at: string, error: unknown): FarmError {
  return new FarmError('hpc.mount', `${at} cannot be mounted: ${sentence(error)}`, 'it needs root and a kernel with an NFS client: modprobe nfsv3', error);
}

/** Unmounts lazily (-l), so that a shell with its working directory there is no obstacle. -c avoids a look at the path, which waits if its server is dead. */
export async function unmount(at: string): Promise<void> {
  await run('umount', ['-i', '-c', '-l', at], { signal: AbortSignal.timeout(commandTimeout) });
}

/** Returns true if proc_pid_mountinfo(5) has an NFS mount at `at`. */
export function isNfsMount(mountinfo: string, at: string): boolean {
  return mountinfo.split('\n').some((line) => {
    const [before = '', after = ''] = line.split(' - ');
    return before.split(' ')[4] === at && /^nfs4? /.test(after);
  });
}
