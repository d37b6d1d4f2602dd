// Freezes and resumes a process tree, invisibly to its parent and terminal. Uses a child cgroup so that the service
// manager never sees an empty session.
import { readFileSync } from 'node:fs';
import { FarmError } from '../../../base/errors.ts';
import type { Cgroup } from '../criu/cgroup.ts';
import { statOf } from '../criu/processes.ts';
import { treeOf } from './plain-process.ts';

/** Limit on retries to catch children forked just before their parent was frozen. */
const roundsMax = 20;

/** Returns the cgroup2 mount point. Throws `FarmError` `job.cgroup`. */
export function cgroupsTop(): string {
  const top = /^\S+ (\S+) cgroup2 /m.exec(readFileSync('/proc/self/mounts', 'utf8'))?.[1];
  if (top === undefined)
    throw new FarmError('job.cgroup', 'this node has no cgroup2', 'mount cgroup2 at /sys/fs/cgroup');
  return top;
}

/**
 * Puts a process and all its descendants into `held`, and freezes them. Throws `FarmError` `process.immovable`, and
 * what `Cgroup.freeze` throws.
 */
export async function holdTree(pid: number, held: Cgroup): Promise<void> {
  await held.create();
  const outside = (): readonly number[] => {
    const inside = held.pids();
    return treeOf(pid).filter((each) => !inside.includes(each) && ![undefined, 'Z'].includes(statOf(each)?.state));
  };
  for (let round = 0; round < roundsMax; round += 1) {
    for (const each of outside()) await held.addProcess(each);
    await held.freeze();
    if (outside().length === 0) return;
  }
  throw new FarmError(
    'process.immovable',
    'it starts processes faster than they can be stopped',
    'name the program that computes',
  );
}

/** Moves all processes from `held` back to `origin`, where they resume. */
export async function releaseTree(held: Cgroup, origin: Cgroup): Promise<void> {
  // Repeat, because processes still in `held` can fork unless frozen.
  for (let left = held.pids(); left.length > 0; left = held.pids())
    for (const pid of left) await origin.addProcess(pid);
}
