// Finds the images whose initramfs lacks something, for `farm doctor`.
import type { Farm } from '../config/farm.ts';
import { Images, type InitramfsFeature } from '../image-store/images.ts';
import { imagesOf } from '../overlays/file-owners.ts';

/** Returns the names of the images in use whose initramfs lacks `feature`. */
export function imagesLacking({ directory, nodes, profiles }: Farm, feature: InitramfsFeature): readonly string[] {
  const images = new Images(directory, []);
  const names = new Set([...profiles.map(({ image }) => image), ...imagesOf(nodes)]);
  return [...names].filter((name) => {
    const version = images.current(name);
    return version !== undefined && !images.hasFeature(version, feature);
  });
}
