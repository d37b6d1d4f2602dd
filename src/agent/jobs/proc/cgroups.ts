// Finds the cgroup hierarchy in proc_pid_mounts(5).

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { FarmError } from '../../../base/errors.ts';

/** A mount that another one hides stays listed, as after `ip netns exec`. Node.js would try for ever to create in it. */
export function findCgroupsTop(mounts = readFileSync('/proc/self/mounts', 'utf8')): string | undefined {
  const tops = [...mounts.matchAll(/^\S+ (\S+) cgroup2 /gm)].map(([, top = '']) => top);
  return tops.find((top) => existsSync(join(top, 'cgroup.controllers')));
}

/** Returns the cgroup2 mount point. Throws `FarmError` `job.cgroup`. */
export function cgroupsTop(): string {
  const top = findCgroupsTop();
  if (top === undefined)
    throw new FarmError('job.cgroup', 'this node has no cgroup2', 'mount cgroup2 at /sys/fs/cgroup');
  return top;
}
