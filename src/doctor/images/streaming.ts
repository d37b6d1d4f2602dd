// Finds the reasons for which nodes with `root: stream` get an NFS root.
import { FarmError } from '../../base/errors.ts';
import type { Farm } from '../../config/farm.ts';
import { Images, type PackedRoot } from '../../image-store/images.ts';
import { type StreamObstacle, streamObstacle } from '../../nodes/stream-obstacles.ts';
import type { OverlayFile } from '../../vfs/graft.ts';
import type { Finding } from '../finding.ts';

export function streamingFindings(farm: Farm, overlay: readonly OverlayFile[]): readonly Finding[] {
  const images = new Images(farm.directory, []);
  const profiles = new Set([...farm.profiles, ...farm.nodes.map(({ profile }) => profile)]);
  const findings = new Map<string, Finding>();
  for (const profile of profiles) {
    if (profile.root !== 'stream') continue;
    const obstacle = streamObstacle(farm, profile, overlay) ?? obstacleIn(images, profile.image);
    if (obstacle === undefined) continue;
    const message = `${obstacle.reason}, so nodes with \`root: stream\` boot from an NFS root, which is slower`;
    findings.set(message, { check: `image ${profile.image}`, state: 'warn', message, hint: obstacle.hint });
  }
  return [...findings.values()];
}

function obstacleIn(images: Images, image: string): StreamObstacle | undefined {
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
