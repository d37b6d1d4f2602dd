// farm room: lists the rooms. Features add the subcommands that act on a room.
import { Command } from 'commander';
import { loadFarm } from '../../config/config.ts';
import { foldNames } from '../../config/host-range.ts';
import { nodesIn } from '../../config/rooms.ts';
import { farmDirectory } from '../options.ts';
import { type JsonOption, report } from '../report.ts';
import { table } from '../text.ts';

export function roomCommand(): Command {
  return new Command('room').description('list rooms, and act on one').addCommand(roomList());
}

function roomList(): Command {
  return new Command('list')
    .description('list the rooms with their nodes')
    .option('--json', 'output as JSON')
    .action((options: JsonOption, command: Command) => {
      const farm = loadFarm(farmDirectory(command));
      const rooms = farm.rooms.map(({ name }) => ({ name, nodes: nodesIn(farm, name).map((node) => node.name) }));
      report(options, rooms, () =>
        rooms.length === 0
          ? 'No nodes yet. Add one with: farm add-node MAC\n'
          : table([['ROOM', 'NODES'], ...rooms.map(({ name, nodes }) => [name, foldNames(nodes)])]),
      );
    });
}
