// Parses system statistics from proc(5).
import { FarmError } from '../../base/errors.ts';

export interface CpuTimes {
  /** Busy clock ticks of all CPUs since boot. */
  readonly busy: number;
  readonly total: number;
  /** CPUs online. */
  readonly cpus: number;
  /** Runnable processes, including the reader. */
  readonly running: number;
}

export interface MemorySizes {
  /** Bytes of memory. */
  readonly total: number;
  readonly free: number;
  readonly swapTotal: number;
  readonly swapFree: number;
}

/** Parses /proc/stat. Steal time counts as busy, since a process was ready to run. */
export function parseStat(text: string): CpuTimes {
  const [, numbers = ''] = /^cpu +(.*)$/m.exec(text) ?? [];
  // The remaining fields (guest time) are included in user time.
  const ticks = numbers.split(' ').map(Number).slice(0, 8);
  if (ticks.length < 4 || ticks.some((tick) => !Number.isFinite(tick))) throw formatError('/proc/stat', text);
  const total = ticks.reduce((sum, tick) => sum + tick, 0);
  const [, , , idle = 0, waiting = 0] = ticks;
  const cpus = Math.max(1, text.match(/^cpu\d+ /gm)?.length ?? 0);
  return { busy: total - idle - waiting, total, cpus, running: Number(/^procs_running (\d+)/m.exec(text)?.[1] ?? 0) };
}

/**
 * Returns the total run queue wait in milliseconds: the eighth field per CPU in /proc/schedstat, in nanoseconds
 * (Documentation/scheduler/sched-stats.rst).
 */
export function parseSchedstat(text: string): number {
  let waited = 0;
  for (const [, numbers = ''] of text.matchAll(/^cpu\d+ (.*)$/gm)) waited += Number(numbers.split(' ')[7] ?? 0);
  return waited / 1e6;
}

/** Reads /proc/meminfo, which counts in KiB. */
export function parseMemory(text: string): MemorySizes {
  const of = (line: RegExp) => matchNumber(line, text, '/proc/meminfo') * 1024;
  const total = of(/^MemTotal: +(\d+) kB$/m);
  const swapTotal = of(/^SwapTotal: +(\d+) kB$/m);
  const free = Math.min(total, of(/^MemAvailable: +(\d+) kB$/m));
  return { total, free, swapTotal, swapFree: Math.min(swapTotal, of(/^SwapFree: +(\d+) kB$/m)) };
}

/** Sums the byte counters of /proc/net/dev, except for loopback. */
export function parseNetwork(text: string): { readonly received: number; readonly sent: number } {
  let received = 0;
  let sent = 0;
  for (const [, bytesIn, bytesOut] of text.matchAll(/^ *(?!lo:)[^\s:]+: *(\d+)(?: +\d+){7} +(\d+)/gm)) {
    received += Number(bytesIn);
    sent += Number(bytesOut);
  }
  return { received, sent };
}

/** The sectors read and written by a whole disk. Partitions and stacked devices (dm, md, loop) would count twice. */
const diskLine = / (?:[svh]d[a-z]+|xvd[a-z]+|nvme\d+n\d+|mmcblk\d+)(?: \d+){2} (\d+)(?: \d+){3} (\d+)/g;
const sectorBytes = 512;

/** Returns the bytes read from and written to the disks, from /proc/diskstats. */
export function parseDisks(text: string): { readonly read: number; readonly written: number } {
  let read = 0;
  let written = 0;
  for (const [, sectorsRead, sectorsWritten] of text.matchAll(diskLine)) {
    read += Number(sectorsRead) * sectorBytes;
    written += Number(sectorsWritten) * sectorBytes;
  }
  return { read, written };
}

/** Returns `some avg10` of a file in /proc/pressure, in percent. */
export function parsePressure(text: string): number {
  return Number(/^some avg10=(\d+\.\d+) /m.exec(text)?.[1] ?? 0);
}

/** Returns `some total` of a file in /proc/pressure, in milliseconds. */
export function parseStalled(text: string): number {
  return Number(/^some .* total=(\d+)$/m.exec(text)?.[1] ?? 0) / 1000;
}

/** Returns the CPU time in a cgroup's cpu.stat, in milliseconds. */
export function parseCpuTime(text: string): number {
  return Number(/^usage_usec (\d+)$/m.exec(text)?.[1] ?? 0) / 1000;
}

/** Returns the cgroup v2 path in /proc/PID/cgroup; undefined for the root. */
export function parseOwnGroup(text: string): string | undefined {
  const group = /^0::(\/.+)$/m.exec(text)?.[1];
  return group?.includes('..') === true ? undefined : group;
}

/** Returns the seconds since the kernel started, from /proc/uptime. */
export function parseUptime(text: string): number {
  return matchNumber(/^(\d+\.\d+) /, text, '/proc/uptime');
}

/** Returns CPU model and count, identifying the hardware that a measured speed applies to. */
export function parseHardware(text: string): string {
  const [, model = 'unknown'] = /^model name\s*: *(.*)$/m.exec(text) ?? [];
  return `${model} x ${Math.max(1, text.match(/^processor\s*:/gm)?.length ?? 0)}`;
}

function matchNumber(pattern: RegExp, text: string, source: string): number {
  const [, digits] = pattern.exec(text) ?? [];
  if (digits === undefined) throw formatError(source, text);
  return Number(digits);
}

function formatError(source: string, text: string): FarmError {
  return new FarmError('proc.format', `${source} has an unexpected format: "${text.slice(0, 80)}"`);
}
