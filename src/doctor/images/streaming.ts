// Finds the images that a profile with `root: stream` has to read by NFS.
import { FarmError } from '../../base/errors.ts';
import type { Farm } from '../../config/farm.ts';
import { Images, type PackedRoot } from '../../image-store/images.ts';
import type { Finding } from '../finding.ts';

export function streamingFindings({ directory, nodes, profiles }: Farm): readonly Finding[] {
  const images = new Images(directory, []);
  const streamed = [...profiles, ...nodes.map(({ profile }) => profile)].filter(({ root }) => root === 'stream');
  return [...new Set(streamed.map(({ image }) => image))].flatMap((image): readonly Finding[] => {
    const version = images.current(image);
    try {
      const lack = version === undefined ? undefined : lackOf(image, images.packedRoot(version));
      if (lack === undefined) return [];
      const message = `the image ${lack.reason}, so nodes with \`root: stream\` read it from the server, which is slower`;
      return [{ check: `image ${image}`, state: 'warn', message, hint: lack.hint }];
    } catch (error) {
      // The check of built images reports it.
      if (error instanceof FarmError && error.code === 'image.damaged') return [];
      throw error;
    }
  });
}

function lackOf(image: string, root: PackedRoot | undefined): { reason: string; hint: string } | undefined {
  if (root?.piecesSha256 === undefined)
    return {
      reason: 'has no initramfs with farm-pack and the module nbd',
      hint: `as root, run: farm image update ${image}`,
    };
  if (root.isPublic) return undefined;
  return {
    reason: 'has files in its squashfs that not everybody may read',
    hint: `remove large files from places such as /root (farm docs images/building#closed-files): farm image shell ${image}`,
  };
}
