// Finds plain processes that have been CPU-bound for some seconds and so may be worth migrating. See proc_pid_stat(5)
// and sched-stats.rst.
import { parseProcessStat, readTextOrEmpty } from '../criu/processes.ts';
import { numbersIn } from './plain-process.ts';

/** The counters of a process at one moment, for all its threads. Times are in milliseconds. */
export interface Counters {
  readonly start: number;
  readonly used: number;
  /** Time spent waiting for a CPU, by the threads that still exist. */
  readonly waited: number;
}

export interface Computing extends Counters {
  /** Demand in CPUs. */
  readonly cpu: number;
  /** How long it has been continuously CPU-bound, in milliseconds. */
  readonly steady: number;
}

/** Milliseconds per clock tick in /proc (USER_HZ). */
export const tickMs = 10;
/** Minimum demand, in CPUs, to count as busy. */
const minBusyCpus = 0.5;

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
export function computed(before: Computing | undefined, now: Counters, elapsed: number): Computing {
  if (before?.start !== now.start || elapsed <= 0) return { ...now, cpu: 0, steady: 0 };
  const cpu = (now.used - before.used + Math.max(0, now.waited - before.waited)) / elapsed;
  return { ...now, cpu, steady: cpu >= minBusyCpus ? before.steady + elapsed : 0 };
}

/** Returns the activity of all processes since `before`, which is `elapsed` milliseconds old. */
export function scanProcesses(before: ReadonlyMap<number, Computing>, elapsed: number): ReadonlyMap<number, Computing> {
  const all = new Map<number, Computing>();
  for (const pid of numbersIn('/proc')) {
    const counters = countersOf(pid, before.get(pid));
    if (counters !== undefined) all.set(pid, computed(before.get(pid), counters, elapsed));
  }
  return all;
}
