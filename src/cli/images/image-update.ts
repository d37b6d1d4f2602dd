// farm image update: gives stored images today's initramfs and Node.js, without the internet.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import { FarmError } from '../../base/errors.ts';
import { imagesDirectory } from '../../config/directory.ts';
import { commitChanges, prepareCommit } from '../../image/build/commit-changes.ts';
import { openChroot, requireRoot } from '../../image/build/enter.ts';
import { translateImageError } from '../../image/failure.ts';
import { isOutdated } from '../../image/manifest.ts';
import { linkedVersion, openBuildDirectory, removeBuild } from '../../image/publish.ts';
import { currentImages, findVersion, manifestOf, storedImages } from '../../image-store/stored-images.ts';
import { moduleChoiceOf } from '../../migrations/old-manifests.ts';
import { imageKeyFile } from '../../server/node-files.ts';
import { openInterrupts } from '../interrupts.ts';
import { farmDirectory } from '../options.ts';
import { openProgress } from '../progress.ts';
import { linkFor, type StageOption, stagedNote, stageOption } from './stage-option.ts';

interface UpdateOptions extends StageOption {
  readonly kit?: string;
}

export function imageUpdate(): Command {
  return new Command('update')
    .description("give images this farm's initramfs and Node.js, without the internet; their packages stay")
    .argument('[version...]', 'NAME or NAME/VERSION (default: all images that an older farm has made)')
    .option('--kit <file>', 'take Node.js from this file of farm image kit')
    .addOption(stageOption())
    .action(async (named: readonly string[], options: UpdateOptions, command: Command) => {
      const farm = farmDirectory(command);
      for (const reference of named) findVersion(farm, reference);
      const references = named.length > 0 ? named : outdatedNames(farm);
      if (references.length === 0) return console.log('no image is outdated');
      requireRoot();
      const interrupts = openInterrupts(new FarmError('image.interrupted', 'interrupted; that image has not changed'), {
        exitOnSecondSignal: true,
      });
      try {
        await updateAll(farm, references, options, interrupts.signal);
      } finally {
        interrupts.close();
      }
    });
}

function outdatedNames(farm: string): readonly string[] {
  return storedImages(farm).flatMap(({ name, versions, current }) =>
    versions.some(({ version, manifest }) => version === current && manifest && isOutdated(manifest)) ? name : [],
  );
}

/** An image that cannot be updated does not hold back the others. */
async function updateAll(farm: string, references: readonly string[], options: UpdateOptions, signal: AbortSignal) {
  for (const reference of references) {
    try {
      console.log(await update(farm, reference, options, signal));
    } catch (error) {
      if (signal.aborted || references.length === 1 || !(error instanceof FarmError)) throw error;
      console.error(`image ${reference} was not updated: ${error.message}${error.hint ? `\n  ${error.hint}` : ''}`);
      process.exitCode = 1;
    }
  }
}

/** Returns the line that tells the result. */
async function update(farm: string, reference: string, options: UpdateOptions, signal: AbortSignal): Promise<string> {
  const { image, version, directory } = findVersion(farm, reference);
  const imageDirectory = join(imagesDirectory(farm), image);
  const building = openBuildDirectory(imageDirectory);
  const progress = openProgress(process.stdout);
  try {
    // Look the version up again: it may have been removed before the lock was taken.
    const from = { version, directory, manifest: manifestOf(findVersion(farm, `${image}/${version}`)) };
    const inside = openChroot(image, directory, from.manifest.kernel.release, join(building, 'inside'));
    const staged = linkedVersion(imageDirectory, 'staged');
    const updated = await commitChanges(
      {
        inside,
        from,
        building,
        imageDirectory,
        modules: moduleChoiceOf(from.manifest),
        update: { kit: options.kit, images: currentImages(farm) },
        signingKey: await prepareCommit(image, from, join(farm, imageKeyFile)),
        link: linkFor(options),
        onProgress: progress.show,
        signal,
      },
      // biome-ignore lint/plugin/recursiveDeletion: it is in a build directory, whose name and lock say whose it is
      () => removeBuild(inside.work),
    );
    if (staged !== undefined && staged !== version && staged !== updated.version)
      console.error(
        `warning: ${image}/${staged} is no longer staged, and the new version lacks its changes\n` +
          `  to stage them again, run: farm image update ${image}/${staged} --stage`,
      );
    if (options.stage === true) return stagedNote(farm, image);
    if (updated.version === version) return `image ${image} ${version} is up to date`;
    return `image ${image} ${updated.version}, based on ${version}, is current; nodes get it at their next boot`;
  } catch (error) {
    throw translateImageError(error, imageDirectory);
  } finally {
    progress.close();
    // biome-ignore lint/plugin/recursiveDeletion: it is in a build directory, whose name and lock say whose it is
    if (existsSync(building)) removeBuild(building);
  }
}
