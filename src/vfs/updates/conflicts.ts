// Finds the paths at which a node's own version hides a later change of its image or overlays.
//
// A conflict needs three versions of a path. The first is kept only as a digest with owner and mode, which
// private/origins.ts records when the node first hides it:
//
//   origin    the base now    the node    result
//   A         A               B           none: the node has made a change, and hides no update
//   A         C               C           none: the node has the update too
//   A         C               B           a conflict
//   A         C               removed     a conflict
//   unknown   C               B           a conflict, since `unknown` equals nothing
//
// divergence.ts makes this comparison for each path that the node has changed, and likewise for owners and modes. It
// leaves out the contents of logs and caches (volatile.ts).
//
// This file then folds the divergences that a package manager has caused (packages.ts) into one conflict. A package
// database and its files are valid only together, so they are shown and reverted together.
//
// Nothing here changes the tree. revert.ts ends conflicts, and conflicts/scan/ scans all nodes and caches the result.

import type { Steps } from '../../base/steps.ts';
import type { Root } from '../private/root.ts';
import { type Divergence, divergences } from './divergence.ts';
import { changedPackages } from './packages.ts';

export interface TreeConflict {
  /** An absolute path as a byte string. For packages, it is the directory of their database. */
  readonly path: string;
  /** The node's change. */
  readonly node: Divergence['node'] | 'packages';
  /** The later change of the image or an overlay. */
  readonly image: Divergence['image'];
  /** One path, or all those of the packages. */
  readonly parts: readonly Divergence[];
}

interface Comparison {
  /** Sorted by path. */
  readonly conflicts: readonly TreeConflict[];
}

export function* compareWithBase(root: Root): Steps<Comparison> {
  const all = yield* divergences(root);
  const packages = all.length === 0 ? undefined : yield* changedPackages(root);
  const folded = new Set(all.filter(({ edit }) => packages?.has(edit)));
  const conflicts = all
    .filter((part) => !folded.has(part))
    .map((part): TreeConflict => ({ path: part.edit.path || '/', node: part.node, image: part.image, parts: [part] }));
  if (packages !== undefined && folded.size > 0)
    conflicts.push({ path: packages.path, node: 'packages', image: 'changed', parts: [...folded] });
  return { conflicts: conflicts.sort((one, other) => (one.path < other.path ? -1 : 1)) };
}
