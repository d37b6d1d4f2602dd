// Finds the paths at which a node's own version hides a later change of its image or overlays.
import type { Steps } from '../../base/steps.ts';
import type { Root } from '../private/root.ts';
import { type Divergence, divergences } from './divergence.ts';
import { changedPackages } from './packages.ts';

export interface TreeConflict {
  /** An absolute path as a byte string. For packages, it is the directory of their database. */
  readonly path: string;
  /** The node's change. */
  readonly node: Exclude<Divergence['node'], 'copy'> | 'packages';
  /** The later change of the image or an overlay. */
  readonly image: Divergence['image'];
  /** One path, or all those of the packages. */
  readonly parts: readonly Divergence[];
}

interface Comparison {
  /** Sorted by path. */
  readonly conflicts: readonly TreeConflict[];
  /** Files that the node has written without changing them, and that its next boot removes. */
  readonly copies: readonly Divergence[];
}

export function* compareWithBase(root: Root): Steps<Comparison> {
  const all = yield* divergences(root);
  const packages = all.length === 0 ? undefined : yield* changedPackages(root);
  const ofPackages = all.filter(({ edit }) => packages?.has(edit));
  const databases = ofPackages.filter(({ edit }) => packages?.databases.includes(edit.path));
  // If the node's database equals one of the base's, its packages are the base's, and each file stands for itself.
  const areOwn = databases.length === 0 || databases.some(({ node }) => node !== 'copy');
  const folded = new Set(areOwn ? ofPackages : []);
  const single = all.filter((divergence) => !folded.has(divergence));
  const conflicts = single.flatMap((part): TreeConflict[] =>
    part.node === 'copy' ? [] : [{ path: part.edit.path || '/', node: part.node, image: part.image, parts: [part] }],
  );
  if (packages !== undefined && folded.size > 0)
    conflicts.push({ path: packages.path, node: 'packages', image: 'changed', parts: [...folded] });
  return {
    conflicts: conflicts.sort((one, other) => (one.path < other.path ? -1 : 1)),
    copies: single.filter(({ node }) => node === 'copy'),
  };
}
