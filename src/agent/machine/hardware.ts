// Reads this machine's CPU topology and features from proc_cpuinfo(5).
import { readFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import type { Hardware } from '../../cluster/messages/server/facts.ts';

const vendors: ReadonlyMap<string, string> = new Map([
  ['GenuineIntel', 'intel'],
  ['AuthenticAMD', 'amd'],
]);

/** Flags that programs are commonly compiled for. */
const reportedFlags: readonly string[] = ['sse4_2', 'avx', 'avx2', 'fma', 'avx512f'];

export function ownHardware(): Hardware {
  return hardwareOf(readFileSync('/proc/cpuinfo', 'utf8'), totalmem());
}

/** Rounds down on hybrid CPUs, where only some cores have two threads, so that the batch queue does not overcommit. */
export function hardwareOf(cpuinfo: string, memoryBytes: number): Hardware {
  const cpus = cpuinfo.split('\n\n').filter((text) => /^processor\s*:/m.test(text));
  const value = (text: string, key: string): string | undefined =>
    new RegExp(`^${key}\\s*: (.*)$`, 'm').exec(text)?.[1];
  const sockets = new Set(cpus.map((text) => value(text, 'physical id'))).size;
  const cores = new Set(cpus.map((text, index) => `${value(text, 'physical id')} ${value(text, 'core id') ?? index}`))
    .size;
  const vendor = vendors.get(value(cpuinfo, 'vendor_id') ?? '');
  const flags = value(cpuinfo, 'flags')?.split(' ') ?? [];
  return {
    sockets,
    cores: Math.floor(cores / sockets),
    threads: Math.floor(cpus.length / cores),
    memoryMiB: Math.floor(memoryBytes / 2 ** 20),
    features: [...(vendor === undefined ? [] : [vendor]), ...reportedFlags.filter((flag) => flags.includes(flag))],
  };
}
