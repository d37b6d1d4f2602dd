// farm node: parent of the node commands.
import { Command } from 'commander';
import { nodeExport } from './node-export.ts';
import { nodeImport } from './node-import.ts';
import { nodeList, nodeShow } from './node-list.ts';
import { nodeRemove, nodeRename, nodeSet } from './node-set.ts';

export function nodeCommand(): Command {
  const command = new Command('node').description('manage nodes');
  for (const part of [nodeList(), nodeShow(), nodeSet(), nodeRename(), nodeRemove(), nodeImport(), nodeExport()])
    command.addCommand(part);
  return command;
}
