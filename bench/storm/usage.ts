// Measures the server's memory and the machine's CPU load during a run (proc(5)).
import { readFileSync } from 'node:fs';
import { type Namespace, processesIn, unlessGone } from './namespace.ts';

const sampleIntervalMs = 1000;

export interface Usage {
  /** Of all processes in the server's namespace. */
  readonly peakPssBytes: number;
  /** The share of the time in which the machine's CPUs were not idle. */
  readonly cpuShare: number;
  /** The share of one CPU that this process used. Near 1, the simulation is the limit. */
  readonly simulatorShare: number;
}

export class UsageMeter {
  private readonly server: Namespace;
  private readonly ticksAtStart = cpuTicks();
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
    const cpuShare = 1 - (idle - this.ticksAtStart.idle) / Math.max(1, all - this.ticksAtStart.all);
    const { user, system } = process.cpuUsage(this.ownAtStart);
    const simulatorShare = (user + system) / 1000 / (performance.now() - this.startedAt);
    return { peakPssBytes: this.peakPssBytes, cpuShare, simulatorShare };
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

export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0);
}
