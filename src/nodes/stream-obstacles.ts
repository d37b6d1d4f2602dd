// Finds what in a farm a streamed root could not hold. Nodes with `root: stream` then boot from an NFS root that forgets.
import type { Farm, Profile } from '../config/farm.ts';
import { usersWithPrivateHomes } from '../config/users/private-homes.ts';
import { maxOverlayBytes } from '../image/build/overlay-files.ts';
import type { OverlayFile } from '../vfs/graft.ts';

export interface StreamObstacle {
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
