// Returns the conflicts of all nodes, and scans only the trees for which the record is out of date.
import { listDirectory } from '../../base/files/list-directory.ts';
import { loadFeatureSettings } from '../config/features.ts';
import { noConflicts } from '../machines/conflict-summary.ts';
import { readRecord, type Scan, writeRecord } from './record.ts';
import type { ScanSources } from './scan.ts';
import { basesStamp, journalStamp, nodeOfStamp, treesDirectory, treesStamp } from './stamps.ts';

export interface ScanRequest extends ScanSources {
  /** True to scan all trees, whatever the record says. */
  readonly isFresh?: boolean;
}

const noScan: Scan = {
  head: { startedAt: 0, bases: '', trees: '', watched: [], summary: noConflicts },
  details: () => ({ conflicts: [], unchecked: [] }),
};

/** Blocks while it scans. Throws `FarmError` if farm.yaml is invalid. */
export async function currentConflicts({ isFresh = false, ...sources }: ScanRequest): Promise<Scan> {
  const { directory, builtinOverlays } = sources;
  const startedAt = Date.now();
  const top = treesDirectory(directory);
  const recorded = readRecord(directory);
  if (recorded === undefined && listDirectory(top).length === 0) return noScan;
  const stamps = { bases: basesStamp(directory, builtinOverlays), trees: treesStamp(directory) };
  const isUsable = !isFresh && recorded?.head.bases === stamps.bases && recorded.head.trees === stamps.trees;
  const written = isUsable
    ? recorded.head.watched.filter((stamp) => stamp !== journalStamp(top, nodeOfStamp(stamp))).map(nodeOfStamp)
    : [];
  if (isUsable && written.length === 0) return recorded;

  const [{ scanTrees }] = await Promise.all([import('./scan.ts'), loadFeatureSettings()]);
  const kept = isUsable ? recorded.details() : undefined;
  const earlier = recorded && kept && { ...kept, watched: recorded.head.watched, outdated: new Set(written) };
  const { watched, summary, ...details } = scanTrees(sources, earlier);
  const head = { startedAt, ...stamps, watched, summary };
  writeRecord(directory, head, details);
  return { head, details: () => details };
}
