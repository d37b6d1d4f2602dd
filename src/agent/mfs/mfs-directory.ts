// The directory /mfs: a name for each node, and symlinks such as `here` and `home`. src/agent/openmosix.md 6.
// The symlink `selected` relies on proc_pid_fd(5).
import type { LiveDirectory } from '../../vfs/live-tree.ts';

export interface MfsMember {
  readonly id: number;
  readonly isUp: boolean;
  /**
   * The node has been down long enough for its jobs to be declared lost (see isGivenUp). Calls no longer
   * wait for it.
   */
  readonly isLost: boolean;
  readonly nomfs: boolean;
}

/**
 * The descriptor on which a process holds its selected node's directory. Like openMosix's /proc/self/selected, it
 * survives fork(2) and execve(2). Below the default limit of 1024, but too high to be used by accident.
 */
const selectedDescriptor = 511;

/**
 * Target of `lastexec`, which explains in `ls -l` why the name does not work. The target does not exist: opening fails
 * with ENOENT, creating with EPERM.
 */
const lastexecReason = 'unknown: Linux tells no file system which process asks';

/** Returns the directory. `self` is this node's id; `members` returns all nodes of the map, this one included. */
export function mfsDirectory(self: number, members: () => readonly MfsMember[]): LiveDirectory {
  const links: Readonly<Record<string, string>> = {
    // `here` is the process's current node. Each node has its own /mfs, so the target changes when a job migrates.
    here: String(self),
    // `home` is the process's root directory: the home node's root for a job, otherwise the local root.
    home: '/',
    // `magic` creates files on the node where the process runs.
    magic: String(self),
    // `selected` is resolved by the kernel for the calling process.
    selected: `/proc/self/fd/${selectedDescriptor}`,
    lastexec: lastexecReason,
  };
  return {
    kind: 'directory',
    // List only available nodes, so that `ls -l /mfs` does not hang.
    names: () => [
      ...Object.keys(links),
      ...members().flatMap(({ id, isUp, nomfs }) => (id === self || (isUp && !nomfs) ? [String(id)] : [])),
    ],
    child(name) {
      const target = Object.hasOwn(links, name) ? links[name] : undefined;
      if (target !== undefined) return { kind: 'symlink', target };
      return members().some(({ id }) => String(id) === name)
        ? { kind: 'directory', names: () => [], child: () => undefined }
        : undefined;
    },
  };
}
