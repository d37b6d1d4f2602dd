// Refuses a version with which a node could not even start a trial. Such a PC would wait until somebody walks to it.
import { FarmError } from '../../base/errors.ts';
import type { Farm } from '../../config/farm.ts';
import { trustOf } from '../../config/trust.ts';
import type { Images, ImageVersion } from '../../image-store/images.ts';
import { makeImageHint } from '../../image-store/make-image-hint.ts';
import { imageOf } from './rollout.ts';

/** Throws `rollout.unbootable`, `image.damaged`. */
export function requireBootable(farm: Farm, images: Images, version: ImageVersion): void {
  const image = imageOf(version);
  const refusal = (reason: string): FarmError =>
    new FarmError(
      'rollout.unbootable',
      `${version} cannot be rolled out: ${reason}`,
      `make a new version: ${makeImageHint(farm.directory, image)}`,
    );
  if (!trustOf(farm).trustsAddresses && !images.hasFeature(version, 'opensTunnel'))
    throw refusal('the farm is sealed, and this version cannot open the tunnel');
  const inRam = farm.nodes.find(({ profile }) => profile.image === image && profile.root === 'ram');
  if (inRam !== undefined && images.packedRoot(version) === undefined)
    throw refusal(`it has no squashfs, which profile ${inRam.profile.name} needs`);
}
