// Finds the conflicts between a node's private tree and what the node would boot now.
import { runToCompletion } from '../../base/steps.ts';
import { privateDirectory } from '../../config/directory.ts';
import { type Farm, type Node, tagClient } from '../../config/farm.ts';
import { imageHistory } from '../../image-store/image-history.ts';
import type { Images } from '../../image-store/images.ts';
import { outlastsBoot } from '../../roots/settle-tree.ts';
import { lastVersion, readPrivateOver } from '../../vfs/private/read-private.ts';
import type { Root } from '../../vfs/private/root.ts';
import { compareWithBase } from '../../vfs/updates/conflicts.ts';
import { type MarkedConflict, withWaiting } from '../../vfs/updates/waiting-conflicts.ts';

export type Conflict = Omit<MarkedConflict, 'parts'>;

/** Sorted by path. It reads the tree with blocking calls, and is safe beside a server. Throws if that is unreadable. */
export function treeConflicts(farm: Farm, node: Node, images: Images): readonly Conflict[] {
  return (conflictsInRoot(farm, node, images)?.conflicts ?? []).map(({ parts, ...conflict }) => conflict);
}

/** Also returns the root of the node's next boot; undefined if it will not use a private tree. */
export function conflictsInRoot(
  farm: Farm,
  node: Node,
  images: Images,
): { readonly root: Root; readonly conflicts: readonly MarkedConflict[] } | undefined {
  const directory = privateDirectory(farm.directory, node.name);
  if (node.profile.root !== 'nfs' || lastVersion(directory) === undefined) return undefined;
  const version = images.current(node.profile.image);
  const base = version === undefined ? undefined : images.base(version);
  if (base === undefined) return undefined;
  const root = readPrivateOver(directory, base, tagClient(farm, node), imageHistory(images));
  const { conflicts } = runToCompletion(compareWithBase(root));
  const lasting = conflicts.filter((conflict) => outlastsBoot(conflict, root, { farm, node }));
  return { root, conflicts: runToCompletion(withWaiting(root, lasting)) };
}
