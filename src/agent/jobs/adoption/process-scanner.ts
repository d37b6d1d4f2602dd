// Keeps the result of the latest scan of /proc, and limits what scans cost. The agent gets the CPU before all programs,
// so on a slow node with many processes a fixed interval would starve them. Most processes of a desktop sleep, and
// are not read while the others account for the node's CPU time.
import { existsSync } from 'node:fs';
import { ownCpuTime } from '../../machine/cpu-usage.ts';
import { readCounters } from '../../machine/kernel-counters.ts';
import { parseStat } from '../../machine/proc.ts';
import { type Computing, minBusyCpus, scanProcesses, tickMs } from './computing.ts';
import { type ProcessInfo, readProcessInfo } from './process-info.ts';

const minIntervalMs = 2000;
const maxIntervalMs = 30_000;
/** The fraction of one CPU that scans may use. */
const cpuBudget = 0.05;
/** With less unexplained CPU time than this, in CPUs, no sleeping or new process can have become busy. */
const maxUnexplainedCpus = minBusyCpus / 2;
/** A process with less demand than this, in CPUs, counts as asleep. */
const minActiveCpus = 0.03;
/** How long a process must be CPU-bound before the balancer considers it. */
export const minSteadyMs = 3000;

export interface ScannerOptions {
  /** Monotonic time in milliseconds. */
  readonly now: () => number;
  /** This node, if its processes can go to their files. */
  readonly self: number | undefined;
  /** The agent's CPU time in milliseconds. */
  readonly cpuTime?: () => number;
  /** The CPU time of the whole node in milliseconds. */
  readonly nodeCpuTime?: () => number;
}

const busyTime = (): number => parseStat(readCounters('/proc/stat')).busy * tickMs;

export class ProcessScanner {
  intervalMs = minIntervalMs;
  /** The processes that were CPU-bound at the latest scan. */
  busy: readonly ProcessInfo[] = [];

  private readonly options: ScannerOptions;
  private activities = new Map<number, Computing>();
  /** The processes that were at work when all were last read. */
  private active: readonly number[] = [];
  private scannedAt = Number.NEGATIVE_INFINITY;
  private nodeUsedMs = 0;

  constructor(options: ScannerOptions) {
    this.options = options;
  }

  /** `isCalm`: no process can be busy with little CPU time, as it could by waiting for a CPU or for files. */
  scanIfDue(isCalm = false): void {
    const { now, self, cpuTime = ownCpuTime, nodeCpuTime = busyTime } = this.options;
    const elapsed = now() - this.scannedAt;
    if (elapsed < this.intervalMs) {
      // Processes that have ended must not crowd out those that follow them.
      this.busy = this.busy.filter(({ pid }) => existsSync(`/proc/${pid}`));
      return;
    }
    this.scannedAt = now();
    const began = cpuTime();
    const nodeUsedMs = nodeCpuTime();
    const isExplained = isCalm && this.activities.size > 0 && this.scanActive(elapsed, nodeUsedMs - this.nodeUsedMs);
    if (!isExplained) {
      this.activities = scanProcesses(this.activities, elapsed, self);
      this.active = this.activities
        .entries()
        .filter(([, { cpu, steady }]) => cpu >= minActiveCpus || steady > 0)
        .map(([pid]) => pid)
        .toArray();
    }
    this.nodeUsedMs = nodeUsedMs;
    this.busy = this.active
      .filter((pid) => (this.activities.get(pid)?.steady ?? 0) >= minSteadyMs)
      .flatMap((pid) => readProcessInfo(pid) ?? []);
    this.intervalMs = Math.min(maxIntervalMs, Math.max(minIntervalMs, (cpuTime() - began) / cpuBudget));
  }

  activityOf(pid: number): Computing | undefined {
    return this.activities.get(pid);
  }

  /** The process is measured afresh from the next scan on. */
  forget(pid: number): void {
    this.activities.delete(pid);
    this.busy = this.busy.filter((other) => other.pid !== pid);
  }

  forgetAll(): void {
    this.activities = new Map();
    this.busy = [];
  }

  /** Reads only the active processes. Returns false, and changes nothing, unless they explain the node's CPU time. */
  private scanActive(elapsed: number, nodeUsedMs: number): boolean {
    const found = scanProcesses(this.activities, elapsed, this.options.self, this.active);
    let explainedMs = 0;
    for (const [pid, { start, used }] of found) {
      const before = this.activities.get(pid);
      if (before?.start === start) explainedMs += used - before.used;
    }
    if (nodeUsedMs - explainedMs >= maxUnexplainedCpus * elapsed) return false;
    for (const pid of this.active) this.activities.delete(pid);
    for (const [pid, activity] of found) this.activities.set(pid, activity);
    this.active = [...found.keys()];
    return true;
  }
}
