// Returns the conflicts of all nodes, and scans only the trees for which the record is out of date.
import { listDirectory } from '../../base/files/list-directory.ts';
import { loadFeatureSettings } from '../../config/features.ts';
import { noConflicts } from '../summary.ts';
import { readRecord, type Scan, writeRecord } from './record.ts';
import type { Rescan, ScanSources } from './scan.ts';
import { basesStamp, journalStamp, journalsStamp, nodeOfStamp, treesDirectory, treesStamp } from './stamps.ts';

export interface ScanOptions {
  /** The default is `watched`. */
  readonly rescan?: Rescan;
  /** Other nodes are not scanned, and the result says nothing reliable about them. */
  readonly only?: readonly string[];
  /**
   * The server that started this process. A scan that outlives it writes no record, since somebody may be moving or
   * restoring the farm by then.
   */
  readonly serverPid?: number;
}

export type ScanRequest = ScanSources & ScanOptions;

const noScan: Scan = {
  head: { startedAt: 0, bases: '', trees: '', journals: '', watched: [], summary: noConflicts },
  details: () => ({ conflicts: [], unchecked: [], scanned: [] }),
};

/** Blocks while it scans. Throws `FarmError` if farm.yaml is invalid. */
export async function currentConflicts(request: ScanRequest): Promise<Scan> {
  const { rescan = 'watched', only, serverPid, ...sources } = request;
  const { directory, builtinOverlays } = sources;
  const startedAt = Date.now();
  const top = treesDirectory(directory);
  const recorded = readRecord(directory);
  if (recorded === undefined && listDirectory(top).length === 0) return noScan;
  const stamps = {
    bases: basesStamp(directory, builtinOverlays),
    trees: treesStamp(directory),
    journals: journalsStamp(top),
  };
  const isUnchanged =
    recorded?.head.trees === stamps.trees &&
    recorded.head.journals === stamps.journals &&
    recorded.head.bases === stamps.bases &&
    recorded.head.watched.every((stamp) => stamp === journalStamp(top, nodeOfStamp(stamp)));
  if (rescan === 'watched' && isUnchanged) return recorded;

  const [{ scanTrees }] = await Promise.all([import('./scan.ts'), loadFeatureSettings()]);
  const { watched, summary, isComplete, ...details } = scanTrees(sources, recorded?.details(), {
    rescan,
    only: only && new Set(only),
  });
  const head = { startedAt, ...stamps, watched, summary };
  const isOrphan = serverPid !== undefined && serverPid !== process.ppid;
  if (isComplete && !isOrphan) writeRecord(directory, head, details);
  return { head, details: () => details };
}
