// Finds ordinary processes that have been computing, or waiting for another node's files, for some seconds and so may
// be worth migrating. See proc_pid_stat(5) and sched-stats.rst.
import type { Traffic } from '../../balancing-rules/job.ts';
import { type FileCounters, fileTraffic, readFileCounters } from '../proc/file-traffic.ts';
import { numbersIn, parseProcessStat, readTextOrEmpty } from '../proc/processes.ts';

/** The counters of a process at one moment, for all its threads. Times are in milliseconds. */
export interface Counters {
  readonly start: number;
  readonly used: number;
  /** Time spent waiting for a CPU, by the threads that still exist. */
  readonly waited: number;
  readonly transfers?: FileCounters | undefined;
}

export interface Computing extends Counters {
  /** Demand in CPUs. */
  readonly cpu: number;
  /** With the other node whose files it waits for. */
  readonly data: Traffic | undefined;
  /** How long it has been continuously busy, in milliseconds. */
  readonly steady: number;
}

/** Milliseconds per clock tick in /proc (USER_HZ). */
export const tickMs = 10;
/** Minimum demand, in CPUs, to count as busy. */
export const minBusyCpus = 0.5;

/** Returns undefined if the process has ended. Reads its threads only if it has used CPU time since `before`. */
export function countersOf(pid: number, before?: Counters): Counters | undefined {
  const text = readTextOrEmpty(`/proc/${pid}/stat`);
  if (text === '') return undefined;
  const { start, ticks } = parseProcessStat(text);
  const used = ticks * tickMs;
  if (before?.start === start && before.used === used) return before;
  const threads = ticks === 0 ? [] : numbersIn(`/proc/${pid}/task`);
  const waits = threads.map((tid) => Number(readTextOrEmpty(`/proc/${pid}/task/${tid}/schedstat`).split(' ')[1] ?? 0));
  return { start, used, waited: waits.reduce((sum, nanoseconds) => sum + nanoseconds / 1e6, 0) };
}

/** Computes a process's activity over the last `elapsed` milliseconds. Pure. */
export function computed(before: Computing | undefined, now: Counters, elapsed: number, self?: number): Computing {
  if (before?.start !== now.start || elapsed <= 0) return { ...now, cpu: 0, data: undefined, steady: 0 };
  const cpu = (now.used - before.used + Math.max(0, now.waited - before.waited)) / elapsed;
  const interval = { self: self ?? 0, elapsedMs: elapsed, usedMs: now.used - before.used, needsDelegation: true };
  const traffic = before.transfers && now.transfers && fileTraffic(before.transfers, now.transfers, interval);
  const data = traffic?.node === self ? undefined : traffic;
  return { ...now, cpu, data, steady: cpu + (data?.ratio ?? 0) >= minBusyCpus ? before.steady + elapsed : 0 };
}

/**
 * Returns the activity of the processes `pids` since `before`, which is `elapsed` milliseconds old. `self`: this node, if its
 * processes can go to their files.
 */
export function scanProcesses(
  before: ReadonlyMap<number, Computing>,
  elapsed: number,
  self: number | undefined,
  pids = userSpacePids(),
): Map<number, Computing> {
  const all = new Map<number, Computing>();
  for (const pid of pids) {
    const last = before.get(pid);
    const counters = countersOf(pid, last);
    if (counters === undefined) continue;
    const isIdle = counters === last && last.data === undefined;
    const transfers = self === undefined || isIdle ? last?.transfers : transfersOf(pid, last?.transfers);
    all.set(pid, computed(last, { ...counters, transfers }, elapsed, self));
  }
  return all;
}

/** Most pids of a node are kernel threads. In a pid namespace, pid 2 is an ordinary process. */
function userSpacePids(): readonly number[] {
  const pids = numbersIn('/proc');
  if (readTextOrEmpty('/proc/2/comm') !== 'kthreadd\n') return pids;
  const kernelThreads = new Set(readTextOrEmpty('/proc/2/task/2/children').split(' ').map(Number));
  return pids.filter((pid) => !kernelThreads.has(pid));
}

/** No file is delegated to a process with threads. */
function transfersOf(pid: number, before: FileCounters | undefined): FileCounters {
  const counters = readFileCounters(pid, before);
  const hasThreads = counters.files.size > 0 && numbersIn(`/proc/${pid}/task`).length > 1;
  return hasThreads ? { ...counters, files: new Map() } : counters;
}
