// farm boot: shows or sets persistent and one-shot boot actions.

import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { Command } from 'commander';
import { FarmError } from '../../base/errors.ts';
import { actionNow, bootActions, noRequestedActions } from '../../config/actions.ts';
import { loadFarm } from '../../config/config.ts';
import { identityText, type Node } from '../../config/farm.ts';
import { missingMemtest } from '../../doctor/images/missing-loaders.ts';
import { Images } from '../../image-store/images.ts';
import { listActions, submitActionCommand } from '../../nodes/machines/action-commands.ts';
import { selectNodes } from '../../nodes/select-nodes.ts';
import { readReinstallProgram, reinstallFile } from '../../server/node-files.ts';
import { type ExcludeOption, nodesArgument, withExclude } from '../node-sets.ts';
import { farmDirectory } from '../options.ts';
import { printWarnings } from '../print-warnings.ts';
import { report } from '../report.ts';
import { table } from '../text.ts';

export function bootCommand(): Command {
  return withExclude(new Command('boot'))
    .description('show boot actions, or set one: default, local, memtest, shell or reinstall')
    .argument('[nodes...]', `nodes (${nodesArgument}), then the action; "default" clears an earlier action`)
    .option('--once', 'apply to the next boot only')
    .option('--json', 'output as JSON')
    .action(
      async (
        args: readonly string[],
        options: ExcludeOption & { once?: boolean; json?: boolean },
        command: Command,
      ) => {
        const directory = farmDirectory(command);
        if (args.length === 0) await showBootActions(directory, options.json === true);
        else
          await setBootAction(directory, args.slice(0, -1), args.at(-1) ?? '', options.once === true, options.exclude);
      },
    );
}

async function setBootAction(
  directory: string,
  nodes: readonly string[],
  actionName: string,
  once: boolean,
  exclude: readonly string[],
): Promise<void> {
  const action = bootActions.find((candidate) => candidate === actionName);
  if (action === undefined)
    throw new FarmError(
      'usage',
      `there is no boot action ${actionName}`,
      `actions are ${bootActions.join(', ')}; put the action after the nodes`,
    );
  if (nodes.length === 0)
    throw new FarmError(
      'usage',
      `no nodes specified for boot action ${action}`,
      `write them before it: farm boot n1 n2 ${action}`,
    );
  const selected = selectNodes(loadFarm(directory), nodes, exclude);
  if (action === 'memtest') requireMemtest(directory, selected);
  if (action === 'reinstall' && readReinstallProgram(directory) === undefined) {
    throw new FarmError(
      'action.reinstall',
      `there is nothing to reinstall with, because ${join(directory, reinstallFile)} is missing, or is no file`,
      'create that file; it is the program that the nodes run to reinstall',
    );
  }
  await submitActionCommand(
    directory,
    { id: randomUUID(), nodes: selected.map(identityText), action, once },
    Date.now(),
  );
}

/** Without the file, a node would try to load it for ever. */
function requireMemtest(directory: string, nodes: readonly Node[]): void {
  const images = new Images(directory, []);
  for (const image of new Set(nodes.map(({ profile }) => profile.image))) {
    const missing = missingMemtest(images, image);
    if (missing === undefined) continue;
    if (!missing.isUsable) throw new FarmError('image.loader', missing.message, missing.hint);
    printWarnings([missing]);
  }
}

async function showBootActions(directory: string, json: boolean): Promise<void> {
  const actions = await listActions(directory);
  const now = Date.now();
  const nodes = loadFarm(directory).nodes.map((node) => {
    const { standing, once, attempt } = actions[identityText(node)] ?? noRequestedActions;
    return {
      node: node.name,
      action: standing ?? node.profile.boot,
      once,
      booting: attempt === undefined ? undefined : actionNow({ attempt }, now),
    };
  });
  report({ json }, nodes, () =>
    table([
      ['NODE', 'EVERY BOOT', 'NEXT BOOT', 'THIS BOOT'],
      ...nodes.map(({ node, action, once, booting }) => [node, action, once ?? '', booting ?? '']),
    ]),
  );
}
