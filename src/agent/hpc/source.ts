// The values and commands exposed by /hpc. See docs/reference/openmosix.md 4.

import type { AdminFlags } from '../../cluster/entry.ts';
import type { JobSource } from './job-files.ts';

export interface HpcNode {
  readonly id: number;
  readonly name: string;
  readonly address: string;
  readonly status: 'up' | 'suspect' | 'down' | 'left' | 'unknown';
  /** openMosix load units: 100 = one process fully using a standard CPU. */
  readonly load: number;
  readonly speed: number;
  readonly cpus: number;
  /**
   * Memory in bytes. `free` is the kernel's MemAvailable; `usable` is what a guest job may take, as openMosix counts
   * it.
   */
  readonly memory: {
    readonly total: number;
    readonly free: number;
    readonly usable: number;
    readonly swapTotal: number;
    readonly swapFree: number;
    readonly lent?: number | undefined;
  };
  /** Network and disk throughput, in bytes per second. */
  readonly rates: {
    readonly networkIn: number;
    readonly networkOut: number;
    readonly diskRead: number;
    readonly diskWrite: number;
  };
  /** Pressure stall information of the kernel, "some avg10", in percent. */
  readonly pressure: { readonly cpu: number; readonly memory: number; readonly io: number };
  /** Overall CPU utilization, 0 to 1. */
  readonly utilization: number;
  readonly flags: AdminFlags;
  readonly guests: number;
  readonly version: string;
  /** Time since the node made this entry, in milliseconds. */
  readonly age: number;
}

export interface HpcSource extends JobSource {
  readonly self: () => HpcNode;
  /** Returns all nodes, including this one, sorted by id. */
  readonly nodes: () => readonly HpcNode[];
  readonly gateways: () => number;
  /** Sets a flag, which survives reboots and is sent to the cluster at once. */
  readonly setFlag: (flag: keyof AdminFlags, on: boolean) => void;
  readonly setSpeed: (speed: number) => void;
  readonly setGateways: (count: number) => void;
  /** Returns the current map in canonical form. */
  readonly map: () => string;
  /** Makes the agent use this map until the next boot. @throws FarmError */
  readonly setMap: (text: string) => void;
  readonly clearMap: () => void;
  /**
   * Evicts all guests and accepts none until `noblock`. @throws FarmError `migration.absent` if this node cannot
   * migrate jobs
   */
  readonly expel: () => void;
  /** Recalls this home node's jobs and keeps them here until `nolstay`. @throws FarmError `migration.absent` */
  readonly bring: () => void;
  /** Counts this home node's remote jobs. */
  readonly abroad: () => number;
}
