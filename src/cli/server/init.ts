// farm init: creates a farm directory and offers to configure this machine as its server.

import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { Command, Option } from 'commander';
import { FarmError } from '../../base/errors.ts';
import { refuseUnmounted } from '../../base/files/mounts.ts';
import { makeImageCommand } from '../../base/installed/packages.ts';
import { didYouMean } from '../../base/validation-errors.ts';
import { loadFarm } from '../../config/config.ts';
import { configFile, imagesDirectory, stateDirectory } from '../../config/directory.ts';
import { assertNoFarm, defaultImage, type InitOptions, initFarm, initSwitches } from '../../config/edit/init-farm.ts';
import type { Farm } from '../../config/farm.ts';
import { overlapFindings } from '../../doctor/network/overlap.ts';
import { programFinding } from '../../doctor/server/programs.ts';
import type { Feature } from '../../feature.ts';
import { localNics } from '../../host/local-nics.ts';
import { recipeNames } from '../../image/recipe.ts';
import { recipeIn } from '../../image-store/own-recipes.ts';
import { cidrArgument } from '../options.ts';
import { printWarnings } from '../print-warnings.ts';
import { promptYesNo } from '../prompt.ts';
import { offerChoices } from './init-choices.ts';
import { chooseInterface } from './init-interface.ts';
import { chooseDhcp, type NetworkChoice, withModeOption } from './init-network.ts';
import { type Confirm, offerImage, setUpServer } from './init-setup.ts';

export function initCommand(features: readonly Feature[]): Command {
  const command = new Command('init')
    .description(
      'create a farm directory and farm.yaml; as root on a terminal, also offer to set up the packages, interface, service and image',
    )
    .argument('[dir]', 'directory to create the farm in', '.')
    .option('--name <name>', 'farm name (default: the directory name)')
    .option('--interface <if>', 'server interface connected to the nodes')
    .option('--address <a/n>', 'server address on that interface, with prefix length', (text) => {
      cidrArgument(text);
      return text;
    })
    .option('--range <first-last>', 'address range for nodes')
    .addOption(
      new Option(
        '--dhcp <mode>',
        'who gives out addresses: farm (full), or a router, while farm (proxy) or the router (off) names the boot file',
      ).choices(['full', 'proxy', 'off']),
    )
    .option('--domain <domain>', 'DNS domain of the nodes (default: farm.lan)')
    .option('--image <recipe>', `image that nodes boot, e.g. classroom (default: ${defaultImage})`);
  for (const { key, optionHelp, offHelp } of initSwitches()) {
    command.option(`--${key}`, optionHelp);
    if (offHelp !== undefined) command.option(`--no-${key}`, offHelp);
  }
  return command
    .option('--migrate', 'let busy programs move to idle PCs by themselves; time and ps then miss what they use there')
    .option('--auto-shim', 'also boot PCs with Secure Boot; an older Linux on their disks may then no longer start')
    .option(
      '--yes',
      'configure the interface, and install the service with the packages that it needs, without prompting',
    )
    .addHelpText('after', '\nExample: farm init lab --interface eth1 --address 10.11.0.1/24')
    .action((directory: string, options: InitOptions) => {
      const switches = Object.fromEntries(initSwitches().map(({ key }) => [key, command.getOptionValue(key)]));
      return init(directory, { ...options, switches }, features);
    });
}

/** How the questions are answered: by root at a terminal, by `--yes`, or not at all. */
type Answers = 'terminal' | 'yes' | 'none';

async function init(
  directory: string,
  { yes = false, ...options }: InitOptions & { readonly yes?: boolean },
  features: readonly Feature[],
): Promise<void> {
  const isRoot = process.geteuid?.() === 0;
  const atTerminal = isRoot && process.stdin.isTTY && process.stdout.isTTY ? 'terminal' : 'none';
  const answers = yes ? 'yes' : atTerminal;
  const resumed = answers === 'terminal' ? await offerToResume(directory) : undefined;
  const farm = await (resumed === undefined
    ? create(directory, options, answers)
    : withModeOption(resumed, options.dhcp));
  const nics = new Map(localNics(undefined).map((nic) => [nic.name, nic]));
  printWarnings(farm.networks.flatMap((network) => overlapFindings(network, nics)));
  const choice = await chooseDhcp(farm, answers === 'terminal');
  // The options do not change the farm.yaml of an earlier run, so they answer no question about it.
  const chosen =
    answers === 'terminal' ? await offerChoices(choice.farm, resumed === undefined ? options : {}) : choice.farm;
  await setUp({ ...choice, farm: chosen }, answers, features);
}

/** Returns the farm in `directory`, if it has no nodes yet and root wants to finish what an earlier run began. */
async function offerToResume(directory: string): Promise<Farm | undefined> {
  if (!existsSync(join(directory, configFile))) return undefined;
  refuseUnmounted(stateDirectory(resolve(directory)));
  const farm = loadFarm(resolve(directory));
  if (farm.nodes.length > 0) return undefined;
  const question = `${farm.directory} is a farm already. Go on with its setup, with the settings of its ${configFile}?`;
  return (await promptYesNo(question, process.stdout)) ? farm : undefined;
}

async function create(directory: string, options: InitOptions, answers: Answers): Promise<Farm> {
  assertNoFarm(directory);
  const { image = defaultImage } = options;
  if (!recipeNames().includes(image) && recipeIn(directory, image) === image) {
    const hint = `there are: ${recipeNames().join(', ')}; create a custom one later with farm image recipe`;
    throw new FarmError('recipe.missing', `there is no recipe ${image}${didYouMean(image, recipeNames())}`, hint);
  }
  if (answers === 'yes' && process.geteuid?.() !== 0)
    throw new FarmError('usage', '--yes changes system settings and requires root', 'run it with sudo');
  const nic =
    options.interface ?? (answers === 'none' ? undefined : await chooseInterface(options, answers === 'terminal'));
  const local = localNics(nic);
  const isAbsent = nic !== undefined && !local.some(({ name }) => name === nic);
  const absence = `this machine has no interface ${nic}; it has ${local.map(({ name }) => name).join(', ') || 'none'}`;
  if (isAbsent && answers === 'yes') throw new FarmError('usage', absence, 'correct --interface; nothing was created');
  const { farm, proposals } = initFarm(directory, { ...options, interface: nic }, local);
  for (const proposal of proposals) console.log(`  ${proposal.replaceAll('\n', '\n    ')}`);
  if (isAbsent) console.log(`warning: ${absence}\n  if the name is wrong, correct \`interface\` in ${configFile}`);
  console.log(`farm ${farm.name} created in ${farm.directory}`);
  return farm;
}

async function setUp(choice: NetworkChoice, answers: Answers, features: readonly Feature[]): Promise<void> {
  const { farm } = choice;
  for (const notice of initSwitches().flatMap((each) => each.notice?.(farm) ?? [])) console.log(notice);
  const confirm: Confirm = async (question, notice) => {
    if (answers === 'none') return false;
    if (notice !== undefined) console.log(notice);
    return answers === 'yes' || promptYesNo(question, process.stdout);
  };
  const missing = (await Promise.all(initSwitches().map((each) => each.missingPackages(farm)))).flat();
  const remaining = await setUpServer(choice, confirm, missing, features);
  const image = farm.profiles[0]?.image ?? defaultImage;
  // --yes stands for the questions about interface and service alone.
  const isBuilt =
    existsSync(join(imagesDirectory(farm.directory), image, 'current')) ||
    (answers === 'terminal' && (await offerImage(farm, image, confirm)));
  printNextSteps(isBuilt ? undefined : image, remaining);
}

/** `image` is the one that is still to be built. `remaining` lists the commands that complete the host setup. */
function printNextSteps(image: string | undefined, remaining: readonly string[]): void {
  const { hint: install } = programFinding();
  const first = [...(install === undefined ? [] : [install]), ...remaining];
  console.log(
    image === undefined
      ? "next: farm add-node MAC, or farm add-node --discover COUNT; in the farm's directory"
      : `next: ${makeImageCommand(image === defaultImage ? undefined : image)}, farm add-node MAC; both in the farm's directory`,
  );
  if (first.length > 0) console.log(`and to serve real PCs:\n${first.map((line) => `  ${line}`).join('\n')}`);
}
