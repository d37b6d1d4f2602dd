// farm image recipe: writes a recipe of one's own into the farm's directory, or adds packages to it.
import { Command } from 'commander';
import { writeOwnRecipe } from '../../farm/images/own-recipes.ts';
import { farmDirectory } from '../options.ts';

export function imageRecipe(): Command {
  return new Command('recipe')
    .description('make a recipe of your own from another one, or add packages to it')
    .argument('<name>', "the image's name; the recipe is NAME.yaml in the farm's directory")
    .option('--from <recipe>', 'the recipe that a new one adds to (default: debian-13)')
    .option('--add <package...>', 'Debian packages to install')
    .addHelpText('after', '\nExample: farm image recipe art --from classroom --add gimp inkscape')
    .action((name: string, { from, add = [] }: { from?: string; add?: readonly string[] }, command: Command) => {
      const path = writeOwnRecipe(farmDirectory(command), name, from, add);
      console.log(`${path}\nnext: farm image build ${name}, and \`image: ${name}\` in a profile of farm.yaml`);
    });
}
