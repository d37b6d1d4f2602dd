// Reads a cgroup's CPU use and wait time from cpu.stat and cpu.pressure. See Documentation/admin-guide/cgroup-v2.rst
// and accounting/psi.rst.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { readCounters, readKernelFile } from './kernel-counters.ts';
import { parseCpuTime, parseOwnGroup, parseStalled } from './proc.ts';

/** Cumulative, including descendant cgroups. */
export interface CgroupCpuUsage {
  /** In milliseconds. */
  readonly used: number;
  /** Milliseconds spent waiting for a CPU; 0 with `psi=0`. */
  readonly waited: number;
}

/** Throws read errors, e.g. for a removed cgroup. */
export function readCgroupCpuUsage(cgroup: string): CgroupCpuUsage {
  return {
    used: parseCpuTime(readFileSync(join(cgroup, 'cpu.stat'), 'utf8')),
    waited: parseStalled(readKernelFile(join(cgroup, 'cpu.pressure')) ?? ''),
  };
}

/** Includes child processes. Returns zeros if this process has no cgroup of its own. */
export function ownCpuUsage(): CgroupCpuUsage {
  const group = parseOwnGroup(readCounters('/proc/self/cgroup'));
  if (group === undefined) return { used: 0, waited: 0 };
  // The files are missing with cgroup v1, or if it is mounted elsewhere.
  return {
    used: parseCpuTime(readCounters(`/sys/fs/cgroup${group}/cpu.stat`)),
    waited: parseStalled(readCounters(`/sys/fs/cgroup${group}/cpu.pressure`)),
  };
}

/** Returns the CPU time of this process alone, in milliseconds. */
export function ownCpuTime(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}
