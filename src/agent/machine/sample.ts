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

/** A node that uses less than this is calm. No decision then depends on its waiting, pressure or disk traffic. */
const calm = { cpus: 0.1, networkBytesPerSecond: 100_000 };
/** A calm node reads those details this often. */
const calmDetailsMs = 5000;

export function openSampler(now: number, read = readCounters): Sampler {
  let last: ProcReading = { ...readBasics(now, read), ...readDetails(read) };
  /** The latest reading that has details of its own, and the disks' rates up to it. */
  let detailed = last;
  let diskRates = { diskRead: 0, diskWrite: 0 };
  let load: SmoothedLoad = noLoad;
  let work: CpuActivity = { runnable: 0, working: 0, agent: { working: 0, waiting: 0 } };
  return {
    cpus: () => last.cpu.cpus,
    work: () => work,
    sample(at, speed) {
      const before = last;
      last = { ...before, ...readBasics(at, read) };
      const isCalm = isCalmBetween(before, last) && last.pressure.memory === 0;
      if (!isCalm || at - detailed.at >= calmDetailsMs) {
        last = { ...last, ...readDetails(read) };
        const { diskRead, diskWrite } = measure(detailed, last, 0, speed).rates;
        diskRates = { diskRead, diskWrite };
        detailed = last;
      }
      // Waiting and the agent's work since the last details count for this round, in which any load has begun.
      const wanted = runnable(before, last);
      load = smoothLoad(load, wanted);
      const measures = measure(before, last, load.upper, speed);
      const elapsed = Math.max(1, last.at - before.at);
      const agent = {
        working: (last.own.used - before.own.used) / elapsed,
        waiting: (last.own.waited - before.own.waited) / elapsed,
      };
      work = { runnable: wanted, working: measures.utilization * last.cpu.cpus, agent };
      return { ...measures, rates: { ...measures.rates, ...diskRates } };
    },
  };
}

function isCalmBetween(before: ProcReading, now: ProcReading): boolean {
  const ticks = now.cpu.total - before.cpu.total;
  const bytes = now.network.received + now.network.sent - before.network.received - before.network.sent;
  return (
    now.cpu.cpus * (now.cpu.busy - before.cpu.busy) < calm.cpus * ticks &&
    bytes < (calm.networkBytesPerSecond * (now.at - before.at)) / 1000
  );
}

/** Reads what shows that work has arrived. Synchronous, since none of these files blocks on I/O. */
function readBasics(at: number, read: typeof readCounters): Pick<ProcReading, 'at' | 'cpu' | 'memory' | 'network'> {
  return {
    at,
    cpu: parseStat(read('/proc/stat')),
    memory: parseMemory(read('/proc/meminfo')),
    network: parseNetwork(read('/proc/net/dev')),
  };
}

function readDetails(read: typeof readCounters): Pick<ProcReading, 'waited' | 'disk' | 'pressure' | 'own'> {
  const waited = read('/proc/schedstat');
  const pressure = (what: string) => parsePressure(read(`/proc/pressure/${what}`));
  return {
    waited: waited === '' ? undefined : parseSchedstat(waited),
    disk: parseDisks(read('/proc/diskstats')),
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
