// farm node set, rename and remove: edit nodes in farm.yaml.

import { Command } from 'commander';
import { FarmError } from '../../base/errors.ts';
import { shimRisk } from '../../boot/loader-choice.ts';
import { deleteNodes, nameNodes, setNodes } from '../../config/edit/change-nodes.ts';
import { type NodeChange, valueFromText } from '../../config/edit/nodes-text.ts';
import { foldNames } from '../../config/host-range.ts';
import { dryRunOption } from '../dry-run.ts';
import { warnOfMovedNodes } from '../id-warnings.ts';
import { chosenNodes, type ExcludeOption, nodesArgument, withExclude } from '../node-sets.ts';
import { collectRepeated, farmDirectory } from '../options.ts';
import { table } from '../text.ts';
import { forceOption, runningNodesGuard } from './disruption-guard.ts';
import { printDryRun, warnOfEdit } from './edit-warnings.ts';
import { warnOfLostNodes, warnOfOldNames } from './old-names.ts';

interface ChangeOptions extends ExcludeOption {
  readonly dryRun?: boolean;
  readonly force?: boolean;
}

interface SetOptions extends ChangeOptions {
  readonly tag: readonly string[];
  readonly untag: readonly string[];
}

export function nodeSet(): Command {
  return withExclude(
    new Command('set')
      .description('change node settings')
      .argument('<words...>', `nodes (${nodesArgument}), then key=value as in farm.yaml; key= unsets a key`),
  )
    .option('--tag <tag>', 'add a tag (repeatable)', collectRepeated, [])
    .option('--untag <tag>', 'remove a tag (repeatable)', collectRepeated, [])
    .option(...forceOption)
    .option(...dryRunOption)
    .action(
      async (
        args: string[],
        { tag, untag, dryRun = false, force = false, ...exclude }: SetOptions,
        command: Command,
      ) => {
        const isAssignment = (arg: string): boolean => /^[a-z_]+(?:\.[\w/-]+)*=/.test(arg);
        const sets = args.filter((arg) => !isAssignment(arg));
        const values = parseAssignments(args.filter(isAssignment));
        if (sets.length === 0)
          throw new FarmError(
            'usage',
            'no nodes specified',
            'write them before the values: farm node set n[1-4] profile=gpu',
          );
        if (Object.keys(values).length + tag.length + untag.length === 0) {
          throw new FarmError(
            'usage',
            'no settings specified',
            'write key=value as in farm.yaml, e.g. profile=gpu, or --tag TAG',
          );
        }
        const directory = farmDirectory(command);
        const guard = runningNodesGuard({ force, dryRun });
        const edited = await setNodes(directory, chosenNodes(exclude, sets), { values, tag, untag }, dryRun, guard);
        if (dryRun) printDryRun(edited);
        else if (edited.before === edited.after) console.log('nothing to change');
        else warnOfEdit(directory, edited);
        if ('profile' in values || 'image' in values) warnOfMovedNodes(edited);
        if (values['loader'] === 'shim') process.stderr.write(`note: under Secure Boot, ${shimRisk}\n`);
      },
    );
}

function parseAssignments(args: readonly string[]): NodeChange {
  return Object.fromEntries(
    args.map((arg) => {
      const at = arg.indexOf('=');
      const key = arg.slice(0, at);
      const text = arg.slice(at + 1);
      if (key === 'name')
        throw new FarmError('usage', 'the name cannot be changed with set', 'use: farm node rename OLD NEW');
      return [key, text === '' ? undefined : valueFromText(key.replace(/\..*/, ''), text)];
    }),
  );
}

export function nodeRename(): Command {
  return withExclude(
    new Command('rename').description('rename nodes, keeping their private trees').argument('<nodes>', nodesArgument),
  )
    .argument('<names>', 'new name, or one per node: rack1n[1-20]')
    .option(...dryRunOption)
    .option(...forceOption)
    .action(
      async (
        set: string,
        to: string,
        { dryRun = false, force = false, ...exclude }: ChangeOptions,
        command: Command,
      ) => {
        const directory = farmDirectory(command);
        const edited = await nameNodes(
          directory,
          chosenNodes(exclude, [set]),
          to,
          dryRun,
          runningNodesGuard({ force, dryRun }),
        );
        if (dryRun) return printDryRun(edited);
        process.stdout.write(table([...edited.names].map(([from, now]) => [from, '->', now])));
        warnOfOldNames(directory, edited.names);
        await warnOfLostNodes(edited);
        warnOfEdit(directory, edited);
      },
    );
}

export function nodeRemove(): Command {
  return withExclude(
    new Command('remove')
      .description('remove nodes from farm.yaml, keeping their private trees')
      .argument('<nodes...>', nodesArgument),
  )
    .option(...forceOption)
    .option(...dryRunOption)
    .action(async (sets: string[], { dryRun = false, force = false, ...exclude }: ChangeOptions, command: Command) => {
      const directory = farmDirectory(command);
      const edited = await deleteNodes(
        directory,
        chosenNodes(exclude, sets),
        dryRun,
        runningNodesGuard({ force, dryRun }),
      );
      if (dryRun) return printDryRun(edited);
      console.log(`removed ${foldNames(edited.removed.map(({ name }) => name))}`);
      await warnOfLostNodes(edited);
      warnOfEdit(directory, edited);
    });
}
