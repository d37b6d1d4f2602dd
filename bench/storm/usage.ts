// Measures the server's memory and the machine's CPU load during a run (proc(5)).
import { readdirSync, readFileSync } from 'node:fs';
import { type Namespace, processesIn, unlessGone } from './namespace.ts';

const sampleIntervalMs = 1000;

export interface Usage {
  /** Of all processes in the server's namespace. */
  readonly peakPssBytes: number;
  /** The share of the time in which the machine's CPUs were not idle. */
  readonly cpuShare: number;
  /** The part of that which the benchmark's processes used, the servers included. */
  readonly benchmarkShare: number;
  /** The share of one CPU that this process used. Near 1, the simulation is the limit. */
  readonly simulatorShare: number;
}

export class UsageMeter {
  private readonly server: Namespace;
  private readonly ticksAtStart = cpuTicks();
  private readonly processTicksAtStart = processTicks();
  private readonly ownAtStart = process.cpuUsage();
  private readonly startedAt = performance.now();
  private readonly timer = setInterval(() => this.sample(), sampleIntervalMs);
  private peakPssBytes = 0;

  constructor(server: Namespace) {
    this.server = server;
  }

  stop(): Usage {
    clearInterval(this.timer);
    this.sample();
    const { idle, all } = cpuTicks();
    const ticks = Math.max(1, all - this.ticksAtStart.all);
    const cpuShare = 1 - (idle - this.ticksAtStart.idle) / ticks;
    const benchmarkShare = (processTicks() - this.processTicksAtStart) / ticks;
    const { user, system } = process.cpuUsage(this.ownAtStart);
    const simulatorShare = (user + system) / 1000 / (performance.now() - this.startedAt);
    return { peakPssBytes: this.peakPssBytes, cpuShare, benchmarkShare, simulatorShare };
  }

  private sample(): void {
    this.peakPssBytes = Math.max(this.peakPssBytes, sum(processesIn([this.server]).map(pssBytes)));
  }
}

function pssBytes(pid: number): number {
  const text = unlessGone(() => readFileSync(`/proc/${pid}/smaps_rollup`, 'latin1')) ?? '';
  return Number(/^Pss:\s+(\d+)/m.exec(text)?.[1] ?? 0) * 1024;
}

function cpuTicks(): { readonly idle: number; readonly all: number } {
  // user, nice, system, idle, iowait, irq, softirq, steal
  const fields = readFileSync('/proc/stat', 'latin1').split(/\s+/, 9).slice(1).map(Number);
  return { idle: sum(fields.slice(3, 5)), all: sum(fields) };
}

/** Returns the CPU time of all processes in this PID namespace, and of their children that have ended. */
function processTicks(): number {
  const ticksOf = (pid: string): number => {
    const stat = unlessGone(() => readFileSync(`/proc/${pid}/stat`, 'latin1')) ?? '';
    // utime, stime, cutime and cstime are the fields 14 to 17, and the name before them can contain spaces.
    return sum(stat.slice(stat.lastIndexOf(')')).split(' ').slice(12, 16).map(Number));
  };
  return sum(
    readdirSync('/proc')
      .filter((name) => /^\d+$/.test(name))
      .map(ticksOf),
  );
}

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
