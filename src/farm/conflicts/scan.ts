// Looks for conflicts in the private trees of all nodes. It blocks, so the server runs it in another process.
import { errorMessage, systemCode } from '../../base/errors.ts';
import { silentLog } from '../../base/log.ts';
import { lastVersion } from '../../tree/private/read-private.ts';
import { privateDirectory } from '../config/directory.ts';
import { Images } from '../images/images.ts';
import { LiveFarm, type LiveFarmOptions } from '../published/live.ts';
import { privateTrees } from '../roots/private-directories.ts';
import { foldConflicts, summarize, unfoldConflicts } from './fold.ts';
import type { ScanDetails, ScanHead } from './record.ts';
import { nodeOfStamp, stampBeforeScan, treesDirectory } from './stamps.ts';
import { treeConflicts } from './tree-conflicts.ts';

export type ScanSources = Pick<LiveFarmOptions, 'directory' | 'builtinOverlays' | 'programFiles' | 'accounts'>;

/** A result that still holds for all nodes but the `outdated` ones. */
interface EarlierScan extends ScanDetails, Pick<ScanHead, 'watched'> {
  readonly outdated: ReadonlySet<string>;
}

/** A tree that cannot be read is listed in `unchecked`. Throws `FarmError` if farm.yaml is invalid. */
export function scanTrees(
  sources: ScanSources,
  earlier: EarlierScan | undefined,
): ScanDetails & Pick<ScanHead, 'watched' | 'summary'> {
  const { directory } = sources;
  const { farm, overlay } = new LiveFarm({ ...sources, log: silentLog }).published;
  const images = new Images(directory, overlay);
  const due = earlier?.outdated ?? new Set(privateTrees(directory));
  const byNode = new Map([...unfoldConflicts(earlier?.conflicts ?? [])].filter(([name]) => !due.has(name)));
  const unchecked = (earlier?.unchecked ?? []).filter(({ node }) => !due.has(node));
  const watched = (earlier?.watched ?? []).filter((stamp) => !due.has(nodeOfStamp(stamp)));
  for (const node of farm.nodes.filter(({ name }) => due.has(name))) {
    const stamp = stampBeforeScan(treesDirectory(directory), node.name);
    try {
      const isCurrent = lastVersion(privateDirectory(directory, node.name)) === images.current(node.profile.image);
      const conflicts = treeConflicts(farm, node, images);
      byNode.set(node.name, conflicts);
      // A node's writes over the current version are no conflict.
      if (isCurrent && conflicts.length === 0) continue;
    } catch (error) {
      if (systemCode(error) === undefined) throw error;
      unchecked.push({ node: node.name, error: errorMessage(error) });
    }
    watched.push(stamp);
  }
  const conflicts = foldConflicts(byNode);
  return { conflicts, unchecked, watched, summary: summarize(conflicts, unchecked) };
}
