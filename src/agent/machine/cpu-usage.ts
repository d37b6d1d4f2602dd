// Reads a cgroup's CPU use and wait time from cpu.stat and cpu.pressure. See Documentation/admin-guide/cgroup-v2.rst
// and accounting/psi.rst.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { unlessError } from '../../base/errors.ts';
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
  return unlessError(['ENOENT', 'EOPNOTSUPP', 'EACCES'], () => readFileSync(path, 'latin1'));
}

/** Includes child processes. Returns zeros if this process has no cgroup of its own. */
export function ownCpuUsage(): CgroupCpuUsage {
  const group = parseOwnGroup(readFileSync('/proc/self/cgroup', 'utf8'));
  // The files are missing with cgroup v1, or if it is mounted elsewhere.
  return (
    unlessError(['ENOENT'], () =>
      group === undefined ? zeroUsage : readCgroupCpuUsage(join('/sys/fs/cgroup', group)),
    ) ?? zeroUsage
  );
}

/** Returns the CPU time of this process alone, in milliseconds. */
export function ownCpuTime(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

const zeroUsage: CgroupCpuUsage = { used: 0, waited: 0 };
