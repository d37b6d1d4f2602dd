// Finds plain processes that have been CPU-bound for some seconds and so may be worth migrating. See proc_pid_stat(5),
// proc_pid_io(5), sched-stats.rst.
import { systemCode } from '../../../base/errors.ts';
import { parseProcessStat, readTextOrEmpty } from '../criu/processes.ts';
import { numbersIn } from './plain-process.ts';

/** The counters of a process at one moment. Times are in milliseconds. */
export interface Counters {
  readonly start: number;
  /** CPU time of all threads. */
  readonly used: number;
  /** Time the main thread was running or runnable. */
  readonly wanted: number;
  /** Bytes read and written, and the number of I/O system calls. */
  readonly bytes: number;
  readonly calls: number;
}

export interface Computing extends Counters {
  /** Demand in CPUs. */
  readonly cpu: number;
  /** How long it has been continuously CPU-bound, in milliseconds. */
  readonly steady: number;
  /** True if it is I/O-bound and would run slower on another node. */
  readonly isBound: boolean;
}

/** Milliseconds per clock tick in /proc (USER_HZ). */
const tick = 10;
/** Minimum demand, in CPUs, to count as busy. */
const busyLeast = 0.5;
/** Maximum I/O per CPU second. Relaying this much through the deputy costs 0.1 s. */
const boundFrom = { bytes: 2_000_000, calls: 2000 };

/** Returns the counters of all processes, rereading only those that used CPU since `before`. */
export function readCounters(before: ReadonlyMap<number, Counters>): ReadonlyMap<number, Counters> {
  const all = new Map<number, Counters>();
  for (const pid of numbersIn('/proc')) {
    const text = readTextOrEmpty(`/proc/${pid}/stat`);
    if (text === '') continue;
    const { start, ticks } = parseProcessStat(text);
    const old = before.get(pid);
    all.set(
      pid,
      old?.start === start && old.used === ticks * tick ? old : { start, used: ticks * tick, ...moreOf(pid, ticks) },
    );
  }
  return all;
}

function moreOf(pid: number, ticks: number): Omit<Counters, 'start' | 'used'> {
  if (ticks === 0) return { wanted: 0, bytes: 0, calls: 0 };
  const [ran = 0, waited = 0] = readTextOrEmpty(`/proc/${pid}/schedstat`).split(' ').map(Number);
  const [read = 0, written = 0, reads = 0, writes = 0] = (inputAndOutput(pid).match(/\d+/g) ?? []).map(Number);
  return { wanted: (ran + waited) / 1e6, bytes: read + written, calls: reads + writes };
}

/** Returns '' if a security module hides the process even from root, so that the scan can continue. */
function inputAndOutput(pid: number): string {
  try {
    return readTextOrEmpty(`/proc/${pid}/io`);
  } catch (error) {
    if (systemCode(error) === 'EACCES') return '';
    throw error;
  }
}

/** Computes a process's activity over the last `elapsed` milliseconds. Pure. */
export function computed(before: Computing | undefined, now: Counters, elapsed: number): Computing {
  if (before?.start !== now.start || elapsed <= 0) return { ...now, cpu: 0, steady: 0, isBound: false };
  const used = now.used - before.used;
  const cpu = Math.max(used / elapsed, Math.min(1, (now.wanted - before.wanted) / elapsed));
  const isBound = (['bytes', 'calls'] as const).some(
    (name) => now[name] - before[name] > (boundFrom[name] * Math.max(used, tick)) / 1000,
  );
  return { ...now, cpu, isBound, steady: cpu >= busyLeast && !isBound ? before.steady + elapsed : 0 };
}
