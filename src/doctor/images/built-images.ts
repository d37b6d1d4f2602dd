// Checks that the images of farm.yaml have something to boot, for `farm doctor`.

import type { Farm } from '../../config/farm.ts';
import type { DamagedImage } from '../../image/manifest.ts';
import { makeImageHint } from '../../image-store/make-image-hint.ts';
import { type OutdatedImage, outdatedImageProblem } from '../../image-store/outdated-images.ts';
import { bootingProfiles } from '../booting-nodes.ts';
import type { Finding } from '../finding.ts';

export interface ImageFacts {
  /** Names of images that were built. */
  readonly builtImages: ReadonlySet<string>;
  readonly damagedImages?: readonly DamagedImage[];
  readonly outdatedImages?: readonly OutdatedImage[];
  /** Names of built images that have no squashfs. */
  readonly unpackedImages?: readonly string[];
}

export function imageFindings(farm: Farm, facts: ImageFacts): readonly Finding[] {
  const { builtImages, damagedImages = [], outdatedImages = [], unpackedImages = [] } = facts;
  const booting = bootingProfiles(farm);
  const wanted = new Set([...farm.profiles, ...booting].map(({ image }) => image));
  const unused = [...builtImages].filter((image) => !wanted.has(image));
  const otherwise =
    unused.length === 0 ? '' : `; or set the profile's \`image\` in farm.yaml to ${unused.join(' or ')}`;
  return [...wanted].map((image): Finding => {
    const check = `image ${image}`;
    const profiles = booting.filter((profile) => profile.image === image);
    const damage = damagedImages.find((each) => each.image === image);
    if (damage !== undefined) return { check, state: 'bad', message: damage.error, hint: damage.hint };
    if (!builtImages.has(image)) {
      const hint = makeImageHint(farm.directory, image) + otherwise;
      return profiles.length > 0
        ? { check, state: 'bad', message: 'the image is not built, so its nodes have nothing to boot', hint }
        : { check, state: 'warn', message: 'the image is not built, but no node uses it yet', hint };
    }
    if (unpackedImages.includes(image) && profiles.some(({ root }) => root === 'ram'))
      return {
        check,
        state: 'bad',
        message: 'the image has no squashfs, so nodes with `root: ram` have nothing to boot',
        hint: `${makeImageHint(farm.directory, image)}; or write \`root: nfs\` in farm.yaml`,
      };
    const outdated = outdatedImages.find((each) => each.image === image);
    if (outdated === undefined) return { check, state: 'ok', message: 'built' };
    // Only the status can tell that a running server has no Node.js to lend.
    const { isUrgent, reason, hint } = outdatedImageProblem(farm, outdated, true);
    return { check, state: isUrgent ? 'bad' : 'warn', message: reason, hint };
  });
}
