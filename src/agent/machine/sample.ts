// Samples proc(5) once a round and derives this node's gossip entry from the deltas.
import { readFileSync } from 'node:fs';
import type { Measures } from '../../cluster/entry.ts';
import { loadUnits, noLoad, type SmoothedLoad, smoothLoad, usableMemory } from '../balancing-rules/load.ts';
import { type CgroupCpuUsage, ownCpuUsage } from './cpu-usage.ts';
import { readCounters } from './kernel-counters.ts';
import {
  type CpuTimes,
  type MemorySizes,
  parseDisks,
  parseHardware,
  parseMemory,
  parseNetwork,
  parsePressure,
  parseSchedstat,
  parseStat,
  parseUptime,
} from './proc.ts';

export interface ProcReading {
  /** Monotonic time in milliseconds. */
  readonly at: number;
  readonly cpu: CpuTimes;
  /** Run queue wait in milliseconds; undefined without CONFIG_SCHED_INFO. */
  readonly waited: number | undefined;
  readonly memory: MemorySizes;
  readonly network: { readonly received: number; readonly sent: number };
  readonly disk: { readonly read: number; readonly written: number };
  readonly pressure: Measures['pressure'];
  /** The agent's CPU time. */
  readonly own: CgroupCpuUsage;
}

/** Averages over one interval. */
export interface CpuActivity {
  /** Running or waiting tasks. */
  readonly runnable: number;
  /** Busy CPUs. */
  readonly working: number;
  /** CPUs used and tasks waiting for the agent and its children. */
  readonly agent: { readonly working: number; readonly waiting: number };
}

export interface Sampler {
  readonly cpus: () => number;
  /** Returns the last interval's activity, unsmoothed. */
  readonly work: () => CpuActivity;
  /** Returns the metrics since the last sample. `speed` scales the load. */
  readonly sample: (now: number, speed: number) => Measures;
}

/**
 * Returns the average number of runnable tasks: busy CPUs plus waiting tasks. Without schedstat, uses the current run
 * queue length, excluding this process, if that is larger.
 */
export function runnable(before: ProcReading, now: ProcReading): number {
  const ticks = now.cpu.total - before.cpu.total;
  const working = ticks > 0 ? (now.cpu.cpus * (now.cpu.busy - before.cpu.busy)) / ticks : 0;
  if (now.waited === undefined || before.waited === undefined) return Math.max(working, now.cpu.running - 1);
  const elapsed = now.at - before.at;
  return working + (elapsed > 0 ? Math.max(0, now.waited - before.waited) / elapsed : 0);
}

/** Computes the metrics between two readings. `upper`: smoothed number of runnable tasks. */
export function measure(before: ProcReading, now: ProcReading, upper: number, speed: number): Measures {
  const seconds = (now.at - before.at) / 1000;
  const rate = (from: number, to: number) => (seconds > 0 ? Math.max(0, (to - from) / seconds) : 0);
  const ticks = now.cpu.total - before.cpu.total;
  const { memory, network, disk } = now;
  return {
    load: loadUnits(upper, now.cpu.cpus, speed),
    utilization: ticks > 0 ? Math.min(1, Math.max(0, (now.cpu.busy - before.cpu.busy) / ticks)) : 0,
    memory: { ...memory, usable: usableMemory(memory.total, memory.free) },
    rates: {
      networkIn: rate(before.network.received, network.received),
      networkOut: rate(before.network.sent, network.sent),
      diskRead: rate(before.disk.read, disk.read),
      diskWrite: rate(before.disk.written, disk.written),
    },
    pressure: now.pressure,
  };
}

export function openSampler(now: number): Sampler {
  let last = takeReading(now);
  let load: SmoothedLoad = noLoad;
  let work: CpuActivity = { runnable: 0, working: 0, agent: { working: 0, waiting: 0 } };
  return {
    cpus: () => last.cpu.cpus,
    work: () => work,
    sample(at, speed) {
      const before = last;
      last = takeReading(at);
      const wanted = runnable(before, last);
      load = smoothLoad(load, wanted);
      const measures = measure(before, last, load.upper, speed);
      const elapsed = Math.max(1, last.at - before.at);
      const agent = {
        working: (last.own.used - before.own.used) / elapsed,
        waiting: (last.own.waited - before.own.waited) / elapsed,
      };
      work = { runnable: wanted, working: measures.utilization * last.cpu.cpus, agent };
      return measures;
    },
  };
}

/** Synchronous, since none of these files blocks on I/O. */
function takeReading(at: number): ProcReading {
  const waited = readCounters('/proc/schedstat');
  const pressure = (what: string) => parsePressure(readCounters(`/proc/pressure/${what}`));
  return {
    at,
    cpu: parseStat(readCounters('/proc/stat')),
    waited: waited === '' ? undefined : parseSchedstat(waited),
    memory: parseMemory(readCounters('/proc/meminfo')),
    network: parseNetwork(readCounters('/proc/net/dev')),
    disk: parseDisks(readCounters('/proc/diskstats')),
    pressure: { cpu: pressure('cpu'), memory: pressure('memory'), io: pressure('io') },
    own: ownCpuUsage(),
  };
}

export function uptime(): number {
  return parseUptime(readCounters('/proc/uptime'));
}

/** Identifies the hardware to which a speed measurement applies. */
export function hardware(): string {
  return parseHardware(readFileSync('/proc/cpuinfo', 'latin1'));
}
