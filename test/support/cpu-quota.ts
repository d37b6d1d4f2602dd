// Limits a node of native-nodes.ts to a share of one CPU: the kernel's scheduler/sched-bwc.rst.
import { existsSync, mkdirSync, rmdirSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

/** Short, because a throttled node does not answer until its period ends. */
const periodUs = 10_000;
const version1 = '/sys/fs/cgroup/cpu';

export interface CpuQuota {
  /** The cgroup that processes must enter in addition; with cgroup v2, undefined. */
  readonly cgroup?: string;
  remove(): void;
}

/** `node`: the node's directory in the cgroup2 hierarchy. */
export function limitCpu(node: string, share: number): CpuQuota {
  const quotaUs = Math.round(share * periodUs);
  if (!existsSync(join(version1, 'cpu.cfs_quota_us'))) {
    writeFileSync(join(dirname(node), 'cgroup.subtree_control'), '+cpu');
    writeFileSync(join(node, 'cpu.max'), `${quotaUs} ${periodUs}`);
    return { remove() {} };
  }
  const cgroup = join(version1, `${basename(dirname(node))}-${basename(node)}`);
  mkdirSync(cgroup);
  writeFileSync(join(cgroup, 'cpu.cfs_period_us'), String(periodUs));
  writeFileSync(join(cgroup, 'cpu.cfs_quota_us'), String(quotaUs));
  return { cgroup, remove: () => rmdirSync(cgroup) };
}
