// Builds a node image with progress output, for `farm image build` and `farm demo`.

import { join } from 'node:path';
import { FarmError } from '../base/errors.ts';
import { loadFarm } from '../config/config.ts';
import { imagesDirectory } from '../config/directory.ts';
import { featureSettings } from '../config/features.ts';
import { imageSecretFindings } from '../doctor/images/image-secrets.ts';
import { missingLoaderWarnings } from '../doctor/images/missing-loaders.ts';
import type { AccountId } from '../image/account-ids.ts';
import { buildImage } from '../image/build/build.ts';
import { lostCapabilitiesMessage } from '../image/build/nfs-limitations.ts';
import { type BuiltImage, bootPackFile, squashfsFile } from '../image/manifest.ts';
import type { NewVersionLink } from '../image/publish.ts';
import { recipeNames, recipeWarnings } from '../image/recipe.ts';
import { findIneffectiveFiles } from '../image/root/ineffective-files.ts';
import { generateImageKey, readImageKey } from '../image/sign.ts';
import { recipeIn } from '../image-store/own-recipes.ts';
import { currentImages, findVersion } from '../image-store/stored-images.ts';
import { idsForBuild, recordIds } from '../nodes/images/recorded-ids.ts';
import { imageKeyFile } from '../server/node-files.ts';
import { currentVersion, followIds } from './id-warnings.ts';
import { openInterrupts } from './interrupts.ts';
import { firmwareNotes, printWarnings } from './print-warnings.ts';
import { openProgress } from './progress.ts';
import { sizeText } from './text.ts';

export interface BuildChoices {
  readonly sign?: boolean | undefined;
  readonly kernel?: string | undefined;
  /** Path of a kit, whose Node.js the image gets. */
  readonly kit?: string | undefined;
  /** Default: `current`. */
  readonly link?: NewVersionLink;
  /** Receives the progress. Default: stdout. */
  readonly output?: NodeJS.WriteStream;
}

/** Builds and publishes an image. Ctrl-C aborts and leaves the current image unchanged. */
export async function buildWithProgress(
  farm: string,
  recipe: string,
  { sign = false, kernel, kit, link = 'current', output = process.stdout }: BuildChoices = {},
): Promise<BuiltImage> {
  const loaded = loadFarm(farm);
  const found = recipeIn(farm, recipe);
  if (found !== recipe && recipeNames().includes(recipe))
    console.error(`note: ${found} takes the place of the built-in recipe ${recipe}`);
  const keyPath = join(farm, imageKeyFile);
  const signingKey = readImageKey(keyPath) ?? (sign ? generateImageKey(keyPath) : undefined);
  const interrupts = openInterrupts(new FarmError('image.interrupted', 'interrupted; nothing has changed'), {
    exitOnSecondSignal: true,
  });
  const started = Date.now();
  const progress = openProgress(output);
  let ids: readonly AccountId[] = [];
  let before: string | undefined;
  try {
    const image = await buildImage({
      imagesDirectory: imagesDirectory(farm),
      recipe: found,
      kernel,
      link,
      complete: (written) => {
        for (const warning of recipeWarnings(written)) console.error(`warning: ${warning}`);
        return featureSettings().reduce((done, feature) => feature.completeRecipe?.(done, loaded) ?? done, written);
      },
      recordedIds: (name) => {
        before = currentVersion(farm, name);
        ids = idsForBuild(loaded, name);
        return ids;
      },
      signingKey,
      kit,
      images: currentImages(farm),
      signal: interrupts.signal,
      onMode: (mode) => {
        if (mode === 'chroot')
          progress.done('note: root may not mount anything here, so packages are installed without /proc and /sys');
      },
      onWarning: (message) => console.error(`warning: ${message}`),
      onProgress: progress.show,
    });
    const { initramfs } = image;
    const { kernel: booted, contents } = image.manifest;
    progress.done(
      `image ${image.name} ${image.version}, kernel ${booted.release}, built in ${Math.round((Date.now() - started) / 1000)} s`,
    );
    const sizes = ['kernel', 'initramfs', squashfsFile, bootPackFile]
      .filter((path) => path in contents)
      .map((path) => `${path} ${sizeText(contents[path]?.size ?? 0)}`);
    progress.done(
      `${sizes.join(', ')}; ${initramfs.modules} modules in the initramfs, unpacked ${sizeText(initramfs.unpackedBytes)}`,
    );
    for (const note of firmwareNotes(initramfs.lacksFirmware)) progress.done(note);
    if (image.missingFirmware.length > 0)
      printWarnings([
        {
          message: `apt could not download ${image.missingFirmware.join(', ')}; PCs whose NIC needs that firmware cannot boot`,
          hint: 'build again with a mirror: that has the component non-free-firmware, or set nic_firmware: false in the recipe',
        },
      ]);
    printWarnings(missingLoaderWarnings(image.missingLoaders));
    if (image.losingCapabilities.length > 0)
      progress.done(
        `note: ${lostCapabilitiesMessage(image.losingCapabilities)}; for what to do, see: farm docs images/software`,
      );
    followIds(farm, image.name, before, () => recordIds(farm, image.name, ids));
    const stored = findVersion(farm, `${image.name}/${image.version}`);
    printWarnings([...imageSecretFindings(stored), ...findIneffectiveFiles(join(stored.directory, 'root'))]);
    return image;
  } finally {
    progress.close();
    interrupts.close();
  }
}
