// farm init: makes a farm directory with a commented farm.yaml, and offers to set this machine up as its server.
import { Command } from 'commander';
import { nearest } from '../../base/complaints.ts';
import { FarmError } from '../../base/errors.ts';
import { defaultImage, type InitOptions, initFarm, refuseFarm } from '../../farm/edit/init-farm.ts';
import { programFinding } from '../../farm/explain/doctor-programs.ts';
import { cardDescription, localCards } from '../../farm/host/local-cards.ts';
import { recipeNames } from '../../image/recipe.ts';
import { cidrArgument } from '../options.ts';
import { answerTo, isConfirmed } from '../question.ts';
import { setUpServer } from './init-setup.ts';

export function initCommand(): Command {
  return new Command('init')
    .description('make a farm: a commented farm.yaml and its directories; at a terminal, root is asked for the card, its address and the service')
    .argument('[dir]', 'where to make it', '.')
    .option('--name <name>', "the farm's name (default: the directory's)")
    .option('--interface <if>', "the server's network card in the farm's network")
    .option('--address <a/n>', "the server's address there, with prefix length", (text) => {
      cidrArgument(text);
      return text;
    })
    .option('--range <first-last>', 'where node addresses are taken from')
    .option('--domain <domain>', 'the domain of all host names (default: farm.lan)')
    .option('--image <recipe>', `the image that nodes boot, such as classroom (default: ${defaultImage})`)
    .option('--yes', 'give the card its address and install the service without asking')
    .addHelpText('after', '\nExample: farm init lab --interface eth1 --address 10.11.0.1/24')
    .action(init);
}

async function init(directory: string, { yes = false, ...options }: InitOptions & { readonly yes?: boolean }): Promise<void> {
  refuseFarm(directory);
  const { image = defaultImage } = options;
  if (!recipeNames().includes(image)) {
    const hint = `there are: ${recipeNames().join(', ')}; farm image recipe makes one of your own later`;
    throw new FarmError('recipe.missing', `there is no recipe ${image}${nearest(image, recipeNames())}`, hint);
  }
  const isRoot = process.geteuid?.() === 0;
  if (yes && !isRoot) throw new FarmError('usage', '--yes changes settings of this machine, which only root may', 'run it with sudo');
  const asks = !yes && isRoot && process.stdin.isTTY && process.stdout.isTTY;
  const card = options.interface ?? (yes || asks ? await oneOfSeveralCards(asks) : undefined);
  const local = localCards(card);
  const isAbsent = card !== undefined && !local.some(({ name }) => name === card);
  const absence = `this machine has no card ${card}; it has ${local.map(({ name }) => name).join(', ') || 'none'}`;
  if (isAbsent && yes) throw new FarmError('usage', absence, 'correct --interface; nothing was made');
  const { farm, proposals } = initFarm(directory, { ...options, interface: card }, local);
  for (const proposal of [...proposals, ...(isAbsent ? [absence] : [])]) console.log(`  ${proposal}`);
  console.log(`farm ${farm.name} made in ${farm.directory}`);
  const left = await setUpServer(farm, async (question) => yes || (asks && (await isConfirmed(question, process.stdout))));
  tellNext(image, left);
}

/** Asks which card leads to the PCs, if several could. A guess would not do: the server is about to give out addresses there. */
async function oneOfSeveralCards(asks: boolean): Promise<string | undefined> {
  const names = localCards(undefined).flatMap(({ name, hasDefaultRoute }) => (hasDefaultRoute ? [] : [name]));
  if (names.length < 2) return undefined;
  if (!asks) throw new FarmError('usage', `any of ${names.join(', ')} could lead to the PCs`, 'name one with --interface; nothing was made');
  for (const name of names) console.log(`  ${name}: ${cardDescription(name)}`);
  const answer = await answerTo('Which card leads to the PCs?', process.stdout);
  if (names.includes(answer)) return answer;
  throw new FarmError('usage', `${JSON.stringify(answer)} is none of ${names.join(', ')}`, 'type the name of one; nothing was made');
}

/** `left` are the commands that would finish the setting up of this machine. */
function tellNext(image: string, left: readonly string[]): void {
  const { remedy: install } = programFinding();
  const first = [...(install === undefined ? [] : [install]), ...left];
  console.log(`next: farm image build${image === defaultImage ? '' : ` ${image}`}, farm add-node <mac>; both in the farm's directory`);
  if (first.length > 0) console.log(`and to serve real PCs:\n${first.map((line) => `  ${line}`).join('\n')}`);
}
