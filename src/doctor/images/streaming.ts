// Finds the images that a profile with `root: stream` cannot boot.
import { FarmError } from '../../base/errors.ts';
import type { Farm } from '../../config/farm.ts';
import { Images } from '../../image-store/images.ts';
import { lackFor } from '../../image-store/root-kinds.ts';
import type { Finding } from '../finding.ts';

export function streamingFindings({ directory, nodes, profiles }: Farm): readonly Finding[] {
  const images = new Images(directory, []);
  const streamed = [...profiles, ...nodes.map(({ profile }) => profile)].filter(({ root }) => root === 'stream');
  return [...new Set(streamed.map(({ image }) => image))].flatMap((image): readonly Finding[] => {
    const lack = lackOf(images, image);
    if (lack === undefined) return [];
    return [
      {
        check: `image ${image}`,
        state: 'bad',
        message: `the image ${lack}, so nodes with \`root: stream\` have nothing to boot`,
        hint: `as root, run: farm image update ${image}; or write \`root: nfs\` in farm.yaml (farm docs nodes/booting#a-streamed-root)`,
      },
    ];
  });
}

/** The check of built images reports one that is missing or damaged. */
function lackOf(images: Images, image: string): string | undefined {
  const version = images.current(image);
  try {
    return version === undefined ? undefined : lackFor('stream', () => images.packedRoot(version));
  } catch (error) {
    if (error instanceof FarmError && error.code === 'image.damaged') return undefined;
    throw error;
  }
}
