// The values and commands exposed by /hpc. See src/agent/openmosix.md 4.

import type { AdminFlags } from '../../cluster/entry.ts';
import type { HpcNode } from './info.ts';
import type { JobSource } from './job-files.ts';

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
