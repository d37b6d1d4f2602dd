// farm image: parent of the image commands, and `build`.
import { Command } from 'commander';
import { FarmError } from '../../base/errors.ts';
import { loadFarm } from '../../config/config.ts';
import { otherImageFindings } from '../../doctor/images/other-images.ts';
import type { Feature } from '../../feature.ts';
import { hasRecipe, makeImageHint } from '../../image-store/make-image-hint.ts';
import { storedImages } from '../../image-store/stored-images.ts';
import { type BuildChoices, buildWithProgress } from '../build-image.ts';
import { farmDirectory } from '../options.ts';
import { printWarnings } from '../print-warnings.ts';
import { imageCopy, imageGc, imageRemove, imageRename, imageRollback, imageUse } from './image-change.ts';
import { imageDiff, imageVerify } from './image-check.ts';
import { imageExec, imageShell } from './image-enter.ts';
import { imageImport } from './image-import.ts';
import { imageKit } from './image-kit.ts';
import { imageList } from './image-list.ts';
import { imageRecipe } from './image-recipe.ts';
import { imageUpdate } from './image-update.ts';
import { linkFor, type StageOption, stagedNote, stageOption } from './stage-option.ts';

export function imageCommand(features: readonly Feature[] = []): Command {
  const build = new Command('build')
    .description('build an image and make it current; nodes get it at their next boot')
    .argument('[recipe]', 'name of a built-in or custom recipe, or its path', 'debian-13')
    .option('--kernel <package>', "override the recipe's kernel package")
    .option('--kit <file>', 'take Node.js from this file of farm image kit')
    .option('--sign', "sign with the farm's image key, creating it if needed; all later builds are signed too")
    .addOption(stageOption())
    .action(
      async (
        recipe: string,
        options: Pick<BuildChoices, 'sign' | 'kernel' | 'kit'> & StageOption,
        command: Command,
      ) => {
        const directory = farmDirectory(command);
        requireRecipe(directory, recipe);
        const unreached = command.args.length === 0 ? otherImageFindings(loadFarm(directory), recipe) : [];
        // Before the build, so that it can be interrupted, and again where its output does not bury them.
        printWarnings(unreached);
        const { name } = await buildWithProgress(directory, recipe, { ...options, link: linkFor(options) });
        printWarnings(unreached);
        if (options.stage === true) console.log(stagedNote(directory, name));
        else console.log('next: farm doctor; nodes whose profile names this image get it at their next start');
      },
    );
  const command = new Command('image').description('manage node images (root file systems)').addCommand(build);
  const subcommands = [
    imageRecipe(),
    imageImport(features),
    imageUpdate(),
    imageKit(),
    imageList(features),
    imageUse(),
    imageRollback(),
    imageGc(features),
    imageVerify(),
    imageDiff(),
    imageCopy(),
    imageRename(features),
    imageRemove(features),
    imageShell(),
    imageExec(),
  ];
  for (const part of subcommands) command.addCommand(part);
  return command;
}

/** Explains that an image of this farm has no recipe. The build reports any other unknown name. */
function requireRecipe(directory: string, name: string): void {
  if (hasRecipe(directory, name) || !storedImages(directory).some((image) => image.name === name)) return;
  throw new FarmError(
    'recipe.missing',
    `there is no recipe ${name}: that image was imported, copied, or built from a recipe elsewhere`,
    `to make it again, run: ${makeImageHint(directory, name)}`,
  );
}
