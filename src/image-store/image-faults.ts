// Finds unbootable and outdated images, and overlay files that conflict with an image. `farm image verify` also checks contents.
import { createHash } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage, FarmError, systemCode } from '../base/errors.ts';
import { imagesDirectory } from '../config/directory.ts';
import { readPartsIndex } from '../image/boot/initramfs-parts.ts';
import { type DamagedImage, readManifest } from '../image/manifest.ts';
import type { OverlayProblem } from '../overlays/farm-overlay.ts';
import type { OverlayFile } from '../vfs/graft.ts';
import { Images, type ImageVersion } from './images.ts';
import { makeImageHint } from './make-image-hint.ts';
import type { OutdatedImage } from './outdated-images.ts';

export interface ImageCheck {
  readonly directory: string;
  /** Names of the images. */
  readonly names: readonly string[];
  readonly overlay: readonly OverlayFile[];
}

export interface ImageProblems {
  readonly damaged: readonly DamagedImage[];
  readonly misplaced: readonly OverlayProblem[];
  readonly outdated: readonly OutdatedImage[];
}

/** Checks each image's current version, skipping unbuilt images. */
export function imageFaults({ directory, names, overlay }: ImageCheck): ImageProblems {
  const images = new Images(directory, overlay);
  const damaged: DamagedImage[] = [];
  const outdated: OutdatedImage[] = [];
  const misplaced = new Map<string, OverlayProblem>();
  for (const image of names) {
    try {
      const version = images.current(image);
      if (version === undefined) continue;
      checkFiles(join(imagesDirectory(directory), version), version);
      if (images.isOutdated(version)) outdated.push({ image, lacksNode: images.lacksNode(version) });
      for (const { file: made, why } of images.base(version)?.misplaced ?? []) {
        const file = made.origin ?? made.path;
        const error = `${file} cannot be added to image ${image}: ${why}`;
        const count = (misplaced.get(file)?.count ?? 0) + 1;
        misplaced.set(file, {
          file,
          error,
          hint: 'give the file another path',
          count,
          kept: 'nothing of this file with that image',
        });
      }
    } catch (error) {
      if (systemCode(error) === undefined) throw error;
      damaged.push({
        image,
        error: errorMessage(error),
        hint: `go back to its previous version, if any: farm image rollback ${image}; or make it again: ${makeImageHint(directory, image)}`,
      });
    }
  }
  return { damaged, misplaced: [...misplaced.values()], outdated };
}

/** Checks file sizes and the root.mtree checksum against the manifest, and the initramfs parts. Throws `image.damaged`. */
function checkFiles(directory: string, version: ImageVersion): void {
  const damage = (what: string) => new FarmError('image.damaged', `image ${version} is damaged: ${what}`);
  const manifest = readManifest(directory);
  if (manifest === undefined) throw damage('manifest.json is missing or invalid');
  if (statSync(join(directory, 'root'), { throwIfNoEntry: false }) === undefined) throw damage('root/ is missing');
  for (const [name, { size, sha256 }] of Object.entries(manifest.contents)) {
    const path = join(directory, name);
    const found = statSync(path, { throwIfNoEntry: false })?.size;
    if (found !== size)
      throw damage(found === undefined ? `${name} is missing` : `${name} has ${found} bytes instead of ${size}`);
    if (name === 'root.mtree' && createHash('sha256').update(readFileSync(path)).digest('hex') !== sha256)
      throw damage(`${name} has been changed`);
  }
  readPartsIndex(directory);
}
