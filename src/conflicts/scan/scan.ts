// Looks for conflicts in the private trees of all nodes. It blocks, so the server runs it in another process.
import { errorMessage, systemCode } from '../../base/errors.ts';
import { silentLog } from '../../base/log.ts';
import { runToCompletion } from '../../base/steps.ts';
import { privateDirectory } from '../../config/directory.ts';
import type { Farm, Node } from '../../config/farm.ts';
import { Images } from '../../image-store/images.ts';
import { LiveFarm, type LiveFarmOptions } from '../../overlays/live.ts';
import { privateTrees } from '../../roots/private-directories.ts';
import { type Edit, findEdits } from '../../vfs/private/edits.ts';
import { lastVersion } from '../../vfs/private/read-private.ts';
import type { Root } from '../../vfs/private/root.ts';
import { isVolatile } from '../../vfs/updates/volatile.ts';
import { baseStamps } from './base-stamps.ts';
import { foldConflicts, summarize, type UncheckedTree, unfoldConflicts } from './fold.ts';
import type { ScanDetails, ScanHead, ScannedTree } from './record.ts';
import { contentsStamp, journalIdentity, journalStamp, stampBeforeScan, treesDirectory } from './stamps.ts';
import { type Conflict, conflictsInRoot } from './tree-conflicts.ts';

export type ScanSources = Pick<LiveFarmOptions, 'directory' | 'builtinOverlays' | 'programFiles' | 'accounts'>;

/**
 * The trees that are scanned again although their base is the same. Running nodes write all the time, so `watched`
 * means only the written trees that have conflicts or an older image, and those whose journal was replaced. `written`
 * means all that a node has written to.
 */
export type Rescan = 'watched' | 'written' | 'all';

interface Selection {
  readonly rescan: Rescan;
  readonly only: ReadonlySet<string> | undefined;
}

interface ScanResult extends ScanDetails, Pick<ScanHead, 'watched' | 'summary'> {
  /** False if a tree that needed a scan was left out. */
  readonly isComplete: boolean;
}

interface TreeResult {
  readonly tree: ScannedTree;
  readonly conflicts: readonly Conflict[];
  readonly error: string | undefined;
}

/** A tree that cannot be read is listed in `unchecked`. Throws `FarmError` if farm.yaml is invalid. */
export function scanTrees(
  sources: ScanSources,
  earlier: ScanDetails | undefined,
  { rescan, only }: Selection,
): ScanResult {
  const { directory } = sources;
  const { farm, overlay } = new LiveFarm({ ...sources, log: silentLog }).published;
  const images = new Images(directory, overlay);
  const baseOf = baseStamps(farm, overlay, images);
  const withTree = new Set(privateTrees(directory));
  const recorded = recordedResults(earlier);
  const results = new Map<string, TreeResult>();
  let isComplete = true;
  for (const node of farm.nodes.filter(({ name }) => withTree.has(name))) {
    const known = recorded.get(node.name);
    const base = baseOf(node);
    if (known?.tree.base === base && stillHolds(directory, known, rescan)) results.set(node.name, known);
    else if (only?.has(node.name) === false) isComplete = false;
    else results.set(node.name, scanTree(farm, node, images, base));
  }
  const scanned = [...results.values()].map(({ tree }) => tree);
  const conflicts = foldConflicts(new Map([...results].map(([node, result]) => [node, result.conflicts])));
  const unchecked = [...results].flatMap(([node, { error }]): UncheckedTree[] =>
    error === undefined ? [] : [{ node, error }],
  );
  const watched = scanned.filter(({ isWatched }) => isWatched).map(({ journal }) => journal);
  return { conflicts, unchecked, scanned, watched, summary: summarize(conflicts, unchecked), isComplete };
}

function recordedResults(details: ScanDetails | undefined): ReadonlyMap<string, TreeResult> {
  const byNode = unfoldConflicts(details?.conflicts ?? []);
  const errors = new Map(details?.unchecked.map(({ node, error }) => [node, error]));
  return new Map(
    details?.scanned.map((tree) => [
      tree.node,
      { tree, conflicts: byNode.get(tree.node) ?? [], error: errors.get(tree.node) },
    ]),
  );
}

/** An error may have gone away without a trace in the stamps. */
function stillHolds(directory: string, { tree, error }: TreeResult, rescan: Rescan): boolean {
  if (rescan === 'all' || error !== undefined) return false;
  const trees = treesDirectory(directory);
  if (rescan === 'watched' && !tree.isWatched) return tree.identity === journalIdentity(trees, tree.node);
  return (
    tree.journal === journalStamp(trees, tree.node) && tree.contents === contentsStamp(trees, tree.node, tree.written)
  );
}

function scanTree(farm: Farm, node: Node, images: Images, base: string): TreeResult {
  const trees = treesDirectory(farm.directory);
  const startedAt = Date.now();
  const identity = journalIdentity(trees, node.name);
  const stamps = { node: node.name, base, identity, journal: stampBeforeScan(trees, node.name) };
  try {
    const isCurrent = lastVersion(privateDirectory(farm.directory, node.name)) === images.current(node.profile.image);
    const found = conflictsInRoot(farm, node, images);
    const conflicts = (found?.conflicts ?? []).map(({ parts, ...conflict }) => conflict);
    const written = found === undefined ? [] : writtenContents(found.root);
    const contents = contentsStamp(trees, node.name, written, startedAt);
    // A node's writes over the current version are no conflict.
    const isWatched = !isCurrent || conflicts.length > 0;
    return { tree: { ...stamps, written, contents, isWatched }, conflicts, error: undefined };
  } catch (error) {
    if (systemCode(error) === undefined) throw error;
    const tree = { ...stamps, written: [], contents: '', isWatched: true };
    return { tree, conflicts: [], error: errorMessage(error) };
  }
}

/** Returns the content files that can change without a line in the journal, apart from logs and caches. */
function writtenContents(root: Root): number[] {
  const { written, objects } = root.state;
  if (written.size === 0) return [];
  const isWritten = (edit: Edit) => edit.id !== undefined && written.has(edit.id) && !isVolatile(root, edit);
  return runToCompletion(findEdits(root, isWritten))
    .map(({ id }) => (id === undefined ? undefined : objects.get(id)?.content))
    .filter((content) => typeof content === 'number');
}
