// farm image: the command that all commands about node images belong to.
import { Command } from 'commander';
import { buildWithProgress } from '../build-image.ts';
import { farmDirectory } from '../options.ts';
import { imageCopy, imageGc, imageRemove, imageRename, imageRollback, imageUse } from './image-change.ts';
import { imageDiff, imageVerify } from './image-check.ts';
import { imageExec, imageShell } from './image-enter.ts';
import { imageImport } from './image-import.ts';
import { imageList } from './image-list.ts';
import { imageRecipe } from './image-recipe.ts';

export function imageCommand(): Command {
  const build = new Command('build')
    .description('build an image and make it current; nodes get it at their next boot')
    .argument('[recipe]', "the name of one of farm's recipes or of your own, or a path", 'debian-13')
    .option('--kernel <package>', "another kernel package than the recipe's")
    .option('--sign', "sign it with the farm's image key, made if there is none; with a key every later build is signed")
    .action(async (recipe: string, { sign = false, kernel }: { sign?: boolean; kernel?: string }, command: Command) => {
      await buildWithProgress(farmDirectory(command), recipe, sign, kernel);
      console.log('next: farm doctor; nodes whose profile names this image get it at their next start');
    });
  const command = new Command('image').description('the root file systems that nodes boot').addCommand(build);
  const parts = [
    imageRecipe(),
    imageImport(),
    imageList(),
    imageUse(),
    imageRollback(),
    imageGc(),
    imageVerify(),
    imageDiff(),
    imageCopy(),
    imageRename(),
    imageRemove(),
    imageShell(),
    imageExec(),
  ];
  for (const part of parts) command.addCommand(part);
  return command;
}
