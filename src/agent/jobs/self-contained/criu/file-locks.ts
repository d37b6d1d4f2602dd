// Reads a process's file locks from proc_pid_fdinfo(5) and classifies how they can migrate.

import { readFileSync } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { unlessGone } from '../../../../base/errors.ts';
import { parseMounts } from '../../../mfs/shown-mounts.ts';
import { rootAddressIn } from '../locks/root-addresses.ts';

export interface FileLock {
  /** FLOCK, POSIX, OFDLCK or LEASE. */
  readonly call: string;
  readonly exclusive: boolean;
  /** The file's inode number. */
  readonly file: bigint;
  readonly start: bigint;
}

/** A lock and its descriptor. `root`: the root mount's address, if the home node's lock manager holds the lock. */
export interface HeldLock extends FileLock {
  readonly pid: number;
  readonly fd: number;
  readonly path: string;
  readonly root: string | undefined;
  /** The lock cannot be transferred atomically. */
  readonly isBound: boolean;
}

function parseLocks(fdinfo: string): readonly FileLock[] {
  const lines = [...fdinfo.matchAll(/^lock:\s+\d+: (\w+) +\w+ +(\w+) +\S+ \w+:\w+:(\d+) (\d+) /gm)];
  return lines.map(([, call = '', kind, file = '0', start = '0']) => ({
    call,
    exclusive: kind === 'WRITE',
    file: BigInt(file),
    start: BigInt(start),
  }));
}

/** Returns true if a lock taken on the home node cannot be transferred. A remote job uses its host's /usr and /mfs. */
function isBoundAtHome({ call, exclusive }: FileLock, path: string): boolean {
  return call === 'LEASE' || (exclusive && call !== 'FLOCK') || /^\/(?:usr|mfs)\//.test(path);
}

/** Returns the locks that must be visible on the home node. `files`: the process's descriptors. */
export async function locksOfProcess(
  pid: number,
  files: readonly Pick<HeldLock, 'fd' | 'path'>[],
  isAtHome: boolean,
): Promise<readonly HeldLock[]> {
  const found = files.flatMap(({ fd, path }) => {
    const fdinfo =
      path.startsWith('/') && !path.startsWith('/dev/')
        ? (unlessGone(() => readFileSync(`/proc/${pid}/fdinfo/${fd}`, 'latin1')) ?? '')
        : '';
    return parseLocks(fdinfo).map((lock) => ({
      ...lock,
      pid,
      fd,
      path,
      mount: Number(/^mnt_id:\s+(\d+)/m.exec(fdinfo)?.[1]),
    }));
  });
  if (found.length === 0) return [];
  const mounts = parseMounts(readFileSync(`/proc/${pid}/mountinfo`, 'latin1'));
  const maps = await readFile(`/proc/${pid}/maps`, 'utf8');
  const locks: HeldLock[] = [];
  for (const { mount, ...lock } of found) {
    const { call, exclusive, fd, path } = lock;
    const root = rootAddressIn(mounts.find(({ id }) => id === mount)?.options ?? '');
    if (root === undefined && !isAtHome) continue;
    // CRIU closes a file after mapping it, which releases the process's fcntl(2) locks on it.
    const isDropped = call === 'POSIX' && maps.includes(` ${path}\n`);
    // NFS sends only regular files' locks to the server, where flock(2) and fcntl(2) locks conflict.
    const isMixed = exclusive && found.some((other) => other.path === path && other.call !== call);
    const staysHome =
      root === undefined && (isBoundAtHome(lock, path) || isMixed || !(await stat(`/proc/${pid}/fd/${fd}`)).isFile());
    locks.push({ ...lock, root, isBound: isDropped || staysHome });
  }
  return locks;
}
