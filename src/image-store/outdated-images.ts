// Prepares the server for outdated image versions, and names them for `farm status` and `farm doctor`.
import type { Farm } from '../config/farm.ts';
import { foldNames } from '../config/host-range.ts';
import { imageDonor, rootsOf } from '../image/distros/donor.ts';
import { findNode } from '../image/distros/nodejs.ts';
import { Images } from './images.ts';
import { hasLentNode, removeLentNode, storeLentNode } from './lent-node.ts';
import { storedImages } from './stored-images.ts';

/** Keeps a Node.js to lend for as long as a stored version lacks one. Throws `image.nodejs`, or if the disk is full. */
export function prepareLentNode(farm: string): void {
  const images = new Images(farm, []);
  const stored = storedImages(farm).flatMap(({ versions }) => versions);
  const donors = stored.flatMap(({ directory, manifest }) =>
    manifest?.nodejs ? imageDonor({ directory, manifest }) : [],
  );
  if (!stored.some(({ image, version }) => images.lacksNode(`${image}/${version}`))) removeLentNode(farm);
  else if (!hasLentNode(farm)) storeLentNode(farm, findNode(undefined, rootsOf(donors)));
}

/** An image whose current version is outdated. */
export interface OutdatedImage {
  readonly image: string;
  readonly lacksNode: boolean;
}

/** Says what an outdated image costs its nodes. `lends` is true if the server has a Node.js to lend. */
export function outdatedImageProblem(
  { nodes }: Pick<Farm, 'nodes'>,
  { image, lacksNode }: OutdatedImage,
  lends: boolean,
) {
  const lost = nodes.filter(
    ({ profile }) => lacksNode && profile.image === image && (profile.root !== 'nfs' || !lends),
  );
  const effect =
    lost.length === 0 ? '' : `, and has no Node.js for the agent of ${foldNames(lost.map(({ name }) => name))}`;
  return {
    check: 'upgrade',
    ...(lost.length > 0 && ({ isUrgent: true } as const)),
    reason: `image ${image} was made by an older farm${effect}`,
    hint: `as root, run: farm image update ${image}`,
  };
}
