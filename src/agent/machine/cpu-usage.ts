// Reads a cgroup's CPU use and wait time from cpu.stat and cpu.pressure. See Documentation/admin-guide/cgroup-v2.rst
// and accounting/psi.rst.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { systemCode } from '../../base/errors.ts';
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

/** Reads a kernel file; undefined if it was disabled at build or boot time (`psi=0`). */
export function readKernelFile(path: string): string | undefined {
  try {
    return readFileSync(path, 'latin1');
  } catch (error) {
    if (['ENOENT', 'EOPNOTSUPP', 'EACCES'].includes(systemCode(error) ?? '')) return undefined;
    throw error;
  }
}

/** Includes child processes. Returns zeros if this process has no cgroup of its own. */
export function ownCpuUsage(): CgroupCpuUsage {
  const group = parseOwnGroup(readFileSync('/proc/self/cgroup', 'utf8'));
  try {
    return group === undefined ? zeroUsage : readCgroupCpuUsage(join('/sys/fs/cgroup', group));
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return zeroUsage; // cgroup v1, or mounted elsewhere
    throw error;
  }
}

const zeroUsage: CgroupCpuUsage = { used: 0, waited: 0 };
