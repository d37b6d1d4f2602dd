// Measures how a busy process at home has worked lately: its calls, threads, memory, locks and share of a CPU. All
// times are milliseconds. See proc_pid_io(5) and sched-stats.rst.
import type { OtherThreads } from '../../balancing-rules/program-history.ts';
import { ifExists, numbersIn, readTextOrEmpty } from '../proc/processes.ts';
import type { ProcessInfo } from './process-info.ts';

/** Two samples are at least this much CPU time apart. */
const minSampleMs = 30;
/** The samples cover this much CPU time, and tell nothing before `knownAfterMs`. */
const span = { windowMs: 2000, knownAfterMs: 300 };
/** Calls are regular from this many, and this many a second. */
const regular = { calls: 3, perMs: 5 / 1000 };
/** Other threads are quiet up to this share of the CPU time, and this many wake-ups. Each may cost a checkpoint. */
const quiet = { share: 0.02, wakeUpsPerMs: 20 / 1000 };
/** File locks are looked for at intervals of CPU time. They come and go, so one that was seen counts for longer. */
const locks = { intervalMs: 250, rememberedMs: 60_000 };

interface ThreadCounters {
  readonly ranMs: number;
  /** The time that it has waited for a CPU. */
  readonly waitedMs: number;
  /** How often it has got a CPU. */
  readonly turns: number;
}

interface Sample {
  readonly usedMs: number;
  readonly calls: number;
  readonly memory: number;
  /** Keyed by thread id. */
  readonly threads: ReadonlyMap<number, ThreadCounters>;
}

export class RecentWork {
  /** The reads and writes for each millisecond between the last two samples. */
  callRate = 0;
  private latest: Sample = { usedMs: 0, calls: 0, memory: 0, threads: new Map() };
  private window: readonly Sample[] = [];
  private searchedLocksAtMs = Number.NEGATIVE_INFINITY;
  private lockedAtMs = Number.NEGATIVE_INFINITY;

  sample({ pid, memory }: Pick<ProcessInfo, 'pid' | 'memory'>, usedMs: number): void {
    const before = this.latest;
    if (usedMs - before.usedMs < minSampleMs) return;
    this.latest = { usedMs, calls: countReadsAndWrites(pid), memory, threads: readThreads(pid) };
    this.callRate = Math.max(0, this.latest.calls - before.calls) / (usedMs - before.usedMs);
    const recent = this.window.filter((each) => usedMs - each.usedMs <= span.windowMs);
    this.window = [...(recent.length > 0 ? recent : this.window.slice(-1)), this.latest];
    if (usedMs - this.searchedLocksAtMs < locks.intervalMs) return;
    this.searchedLocksAtMs = usedMs;
    if (holdsFileLock(pid)) this.lockedAtMs = usedMs;
  }

  /** Forgets what the process has done so far, as while it was loading libraries. */
  restart(): void {
    this.window = [];
  }

  get threadCount(): number {
    return this.latest.threads.size;
  }

  get takesLocks(): boolean {
    return this.latest.usedMs - this.lockedAtMs < locks.rememberedMs;
  }

  get peakMemory(): number {
    return Math.max(0, ...this.window.map(({ memory }) => memory));
  }

  /** Returns undefined until it has been watched for long enough. */
  makesRegularCalls(): boolean | undefined {
    const [first = this.latest] = this.window;
    const spanMs = this.latest.usedMs - first.usedMs;
    if (spanMs < span.knownAfterMs) return undefined;
    return this.latest.calls - first.calls >= Math.max(regular.calls, regular.perMs * spanMs);
  }

  /** Returns what the threads beside its busiest one have done. Threads that take turns are busy too. */
  otherThreads(): OtherThreads {
    const [busiest, ...others] = [...this.growth()].sort((a, b) => b.ranMs - a.ranMs);
    const ranMs = others.reduce((sum, each) => sum + each.ranMs, 0);
    if (busiest === undefined || ranMs <= 0) return 'asleep';
    const wakeUps = others.reduce((sum, each) => sum + each.turns, 0);
    return ranMs <= quiet.share * busiest.ranMs && wakeUps <= quiet.wakeUpsPerMs * busiest.ranMs ? 'quiet' : 'busy';
  }

  /** Returns the part of the CPU time that its threads have wanted and got, or undefined before two samples. */
  cpuShare(): number | undefined {
    const threads = this.growth();
    const ranMs = threads.reduce((sum, each) => sum + each.ranMs, 0);
    return ranMs > 0 ? ranMs / threads.reduce((sum, each) => sum + each.waitedMs, ranMs) : undefined;
  }

  private growth(): readonly ThreadCounters[] {
    const [first = this.latest] = this.window;
    return Array.from(this.latest.threads, ([tid, { ranMs, waitedMs, turns }]) => {
      const before = first.threads.get(tid);
      return {
        ranMs: ranMs - (before?.ranMs ?? 0),
        waitedMs: waitedMs - (before?.waitedMs ?? 0),
        turns: turns - (before?.turns ?? 0),
      };
    });
  }
}

/** Linux counts no other system calls. */
function countReadsAndWrites(pid: number): number {
  const text = ifExists(() => readTextOrEmpty(`/proc/${pid}/io`)) ?? '';
  return text.matchAll(/^sysc[rw]: (\d+)$/gm).reduce((sum, [, count]) => sum + Number(count), 0);
}

function readThreads(pid: number): Sample['threads'] {
  return new Map(
    numbersIn(`/proc/${pid}/task`).map((tid) => {
      const schedstat = readTextOrEmpty(`/proc/${pid}/task/${tid}/schedstat`);
      const [ranNs = 0, waitedNs = 0, turns = 0] = schedstat.split(' ').map(Number);
      return [tid, { ranMs: ranNs / 1e6, waitedMs: waitedNs / 1e6, turns }];
    }),
  );
}

/** Only so many descriptors are examined, because a server may have thousands. */
const maxDescriptors = 256;
/** The owner that Linux shows for a lock of an open file description. */
const noOwner = -1;

/**
 * Returns true if the process holds a file lock. An inherited one does not count: `flock FILE COMMAND` holds that
 * wherever the command computes. /proc/locks would list all at once, but reading it stops every lock call on the node,
 * and the agent, for an RCU grace period. See proc_pid_fdinfo(5) and proc_locks(5).
 */
function holdsFileLock(pid: number): boolean {
  return [...numbersIn(`/proc/${pid}/fdinfo`)]
    .sort((a, b) => a - b)
    .slice(0, maxDescriptors)
    .some((descriptor) => ownersOfLocks(pid, descriptor).some((owner) => owner === pid || owner === noOwner));
}

function ownersOfLocks(pid: number, descriptor: number): readonly number[] {
  const info = ifExists(() => readTextOrEmpty(`/proc/${pid}/fdinfo/${descriptor}`)) ?? '';
  const locks = info.matchAll(/^lock:\t\d+: (?:POSIX|FLOCK|OFDLCK) +\w+ +\w+ +(-?\d+) /gm);
  return Array.from(locks, ([, owner]) => Number(owner));
}
