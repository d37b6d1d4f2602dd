// farm image kit: writes the archive with which a server without apt imports images.
import { existsSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import { Command } from 'commander';
import { FarmError } from '../../base/errors.ts';
import { imageDonor, rootsOf } from '../../image/distros/donor.ts';
import { writeKit } from '../../image/distros/kit.ts';
import { findNode } from '../../image/distros/nodejs.ts';
import { translateImageError } from '../../image/failure.ts';
import { findVersion, manifestOf } from '../../image-store/stored-images.ts';
import { buildWithProgress } from '../build-image.ts';
import { currentVersion } from '../id-warnings.ts';
import { openInterrupts } from '../interrupts.ts';
import { farmDirectory } from '../options.ts';
import { sizeText } from '../text.ts';

const defaultImage = 'debian-13';

export function imageKit(): Command {
  return new Command('kit')
    .description('write the loaders, busybox and runtime that a server without apt needs for imports')
    .argument('<file>', 'the archive to write, such as farm-kit.tar.gz')
    .option('--from <version>', `take them from this image (default: ${defaultImage}, which is built if necessary)`)
    .action(async (file: string, { from }: { from?: string }, command: Command) => {
      const farm = farmDirectory(command);
      if (!existsSync(dirname(file)) || statSync(file, { throwIfNoEntry: false })?.isFile() === false)
        throw new FarmError('image.kit', `${file} cannot be written`, 'name a regular file in an existing directory');
      if (from === undefined && currentVersion(farm, defaultImage) === undefined)
        await buildWithProgress(farm, defaultImage);
      const stored = findVersion(farm, from ?? defaultImage);
      const interrupts = openInterrupts(new FarmError('image.interrupted', 'interrupted; nothing has changed'), {
        exitOnSecondSignal: true,
      });
      try {
        const donor = imageDonor({ directory: stored.directory, manifest: manifestOf(stored) });
        const programs = await writeKit(donor, findNode(undefined, rootsOf([donor])), file, interrupts.signal);
        console.log(`${file}: ${sizeText(statSync(file).size)}, with loaders, busybox, ${programs.join(', ')}`);
        console.log('next, on the other server: farm image import NAME SOURCE --kit FILE');
      } catch (error) {
        throw translateImageError(error, dirname(file));
      } finally {
        interrupts.close();
      }
    });
}
