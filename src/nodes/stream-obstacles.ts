// Finds what keeps a root from being streamed. Nodes with `root: stream` then boot from an NFS root that forgets.
import { FarmError } from '../base/errors.ts';
import type { Farm, Profile } from '../config/farm.ts';
import { usersWithPrivateHomes } from '../config/users/private-homes.ts';
import { maxOverlayBytes } from '../image/build/overlay-files.ts';
import type { Images, PackedRoot } from '../image-store/images.ts';
import type { OverlayFile } from '../vfs/graft.ts';
import type { StatusProblem } from './machines/status.ts';

interface StreamObstacle {
  readonly reason: string;
  readonly hint: string;
}

/** The results for each farm and overlay, since every DHCP request of a boot asks. */
const privateHomes = new WeakMap<Farm, Map<Profile, string | undefined>>();
const overlayBytes = new WeakMap<readonly OverlayFile[], number>();

/** The overlay's files count whatever their tags, which spares loading the image. */
export function streamObstacle(
  farm: Farm,
  profile: Profile,
  overlay: readonly OverlayFile[],
): StreamObstacle | undefined {
  const home = privateHomes
    .getOrInsertComputed(farm, () => new Map())
    .getOrInsertComputed(profile, () => usersWithPrivateHomes(farm.users, profile)[0]?.home);
  if (home !== undefined)
    return { reason: `the home ${home} is in no shared path`, hint: 'put the homes into `shared`' };
  const bytes = overlayBytes.getOrInsertComputed(overlay, () => overlay.reduce((sum, { size }) => sum + size, 0));
  if (bytes <= maxOverlayBytes) return undefined;
  return {
    reason: `the overlays have more than ${maxOverlayBytes / 2 ** 20} MiB`,
    hint: "add large files to the image's recipe instead",
  };
}

/** Returns a problem for each reason for which nodes of these profiles get an NFS root. */
export function unstreamedProblems(
  { farm, overlay }: { readonly farm: Farm; readonly overlay: readonly OverlayFile[] },
  profiles: readonly Profile[],
  images: Pick<Images, 'current' | 'packedRoot'>,
): readonly StatusProblem[] {
  const problems = new Map<string, StatusProblem>();
  for (const profile of new Set(profiles)) {
    if (profile.root !== 'stream') continue;
    const obstacle = streamObstacle(farm, profile, overlay) ?? obstacleIn(images, profile.image);
    if (obstacle === undefined) continue;
    const reason = `${obstacle.reason}, so nodes with \`root: stream\` boot from an NFS root, which is slower`;
    problems.set(reason, { check: `image ${profile.image}`, reason, hint: obstacle.hint });
  }
  return [...problems.values()];
}

function obstacleIn(images: Pick<Images, 'current' | 'packedRoot'>, image: string): StreamObstacle | undefined {
  const version = images.current(image);
  try {
    return version === undefined ? undefined : lackOf(image, images.packedRoot(version));
  } catch (error) {
    // The check of built images reports it.
    if (error instanceof FarmError && error.code === 'image.damaged') return undefined;
    throw error;
  }
}

function lackOf(image: string, root: PackedRoot | undefined): StreamObstacle | undefined {
  if (root?.piecesSha256 === undefined)
    return {
      reason: `${image} has no initramfs with farm-pack and the module nbd of Linux 5.7 or newer`,
      hint: `give it such a kernel, or if it has one, run as root: farm image update ${image}`,
    };
  if (root.isPublic) return undefined;
  return {
    reason: `${image} has files in its squashfs that not everybody may read`,
    hint: `remove large files from places such as /root (farm docs images/building#closed-files): farm image shell ${image}`,
  };
}
