// Node selection arguments shared by all commands: names, ranges, tags, profiles and rooms.
import type { Command } from 'commander';
import { FarmError } from '../base/errors.ts';
import type { Farm, Node } from '../config/farm.ts';
import { everyNode } from '../config/warnings.ts';
import { selectNodes } from '../nodes/select-nodes.ts';
import { collectRepeated } from './options.ts';

export const nodesArgument =
  'names, ranges (n[01-20,33]), patterns (n*), @tag, %profile, +room or all; combine with , ! & ^';

export interface ExcludeOption {
  readonly exclude: readonly string[];
}

/** Adds the option `-x SET`, which may be given several times. */
export function withExclude(command: Command): Command {
  return command.option('-x, --exclude <nodes>', 'exclude these nodes (repeatable)', collectRepeated, []);
}

/** Returns the nodes of `sets`, or all nodes if there are no sets. */
export function chosenOrAllNodes({ exclude }: ExcludeOption, sets: readonly string[]): (farm: Farm) => readonly Node[] {
  return (farm) => selectNodes(farm, sets.length === 0 ? [everyNode] : sets, exclude);
}

/** Returns the nodes of `sets`, and throws if there is none. */
export function chosenNodes({ exclude }: ExcludeOption, sets: readonly string[]): (farm: Farm) => readonly Node[] {
  return (farm) => {
    const nodes = selectNodes(farm, sets, exclude);
    if (nodes.length === 0)
      throw new FarmError(
        'nodes.none',
        'the selection contains no node',
        'check the selection with: farm node list NODES',
      );
    return nodes;
  };
}
