// The load on the disks that NFS serves, as the running server reports it to /metrics and `farm doctor`.
import { anyList, anyText, nonNegative, object, objectParser } from '../../base/json/schemas.ts';
import { readBottleneck } from './bottleneck.ts';

/** A GET endpoint of the control socket. */
export const diskActivityPath = '/disks';

/** `DiskReport` explains the figures. */
const readDisk = objectParser(() => ({
  /** The kernel's name of the block device, or `major:minor` if the file system has none. */
  device: anyText,
  /** Relative to the farm, if they are inside it. */
  directories: anyList(anyText),
  jobs: nonNegative,
  waitSeconds: nonNegative,
  pending: nonNegative,
  saturation: nonNegative,
  stalledSeconds: nonNegative,
  /** The server's own work has an empty name. */
  nodes: anyList(object({ name: anyText, busySeconds: nonNegative, recentBusySeconds: nonNegative })),
}));
export type ServedDisk = ReturnType<typeof readDisk>;

export const readDiskActivity = objectParser(() => ({
  disks: anyList(readDisk.schema),
  /** The longest time for which an NFS process has owed its report; 0 if all have answered. */
  unresponsiveSeconds: nonNegative,
  /** Those of the last day. */
  bottlenecks: anyList(readBottleneck.schema),
  /** The number of NFS processes. */
  processes: nonNegative,
}));
export type DiskActivity = ReturnType<typeof readDiskActivity>;

export const noDiskActivity: DiskActivity = { disks: [], unresponsiveSeconds: 0, bottlenecks: [], processes: 0 };
