// farm room internet, printing and show.
import { Argument, Command } from 'commander';
import { FarmError } from '../../../base/errors.ts';
import { farmDirectory } from '../../../cli/options.ts';
import { type JsonOption, report } from '../../../cli/report.ts';
import { foldNames } from '../../../config/host-range.ts';
import type { Extension } from '../../../feature.ts';
import { askSwitches } from '../requests.ts';
import { type Change, defaultMinutes, type Switches } from '../schemas.ts';
import { blockText, switchProblems } from '../text.ts';
import { problemsText } from '../unconfirmed.ts';
import { minutesArgument, roomArgument, sitesOption } from './options.ts';

interface SwitchOptions extends JsonOption {
  readonly for?: number;
  readonly sites?: string[];
}

export const extendRoom: Extension = (room) =>
  void room
    .addCommand(roomShow())
    .addCommand(switchCommand('internet', 'the internet').addOption(sitesOption()))
    .addCommand(switchCommand('printing', 'printing'));

function roomShow(): Command {
  return new Command('show')
    .description('show what is switched off in a room, and which PCs have not confirmed it')
    .addArgument(roomArgument())
    .option('--json', 'output as JSON')
    .action(async (room: string | undefined, options: JsonOption, command: Command) =>
      print(options, await askSwitches(farmDirectory(command), { room })),
    );
}

function switchCommand(what: Change['what'], words: string): Command {
  return new Command(what)
    .description(`switch ${words} off for the pupils in a room, or on again`)
    .addArgument(new Argument('<state>', 'the new state').choices(['on', 'off']))
    .addArgument(roomArgument())
    .option(
      '--for <time>',
      `with off: switch it on again after this time (default: ${defaultMinutes}m)`,
      minutesArgument,
    )
    .option('--json', 'output as JSON')
    .action(async (state: string, room: string | undefined, options: SwitchOptions, command: Command) => {
      const { for: minutes, sites } = options;
      if (state === 'on' && (minutes ?? sites) !== undefined)
        throw new FarmError('usage', 'the options work only with off', `for example: farm room ${what} off --for 90m`);
      const change = { what, on: state === 'on', minutes, sites, by: 'root' };
      print(options, await askSwitches(farmDirectory(command), { room, change }));
    });
}

function print(options: JsonOption, switches: Switches): void {
  const { room, blocks, off, unconfirmed } = switches;
  const lines = [
    ...(blocks.length === 0
      ? [`room ${room}: nothing is switched off`]
      : blocks.map((block) => `${blockText(block)}, by ${block.by}`)),
    ...(off.length === 0 ? [] : [`${foldNames(off)}: off, and follows when it boots`]),
  ];
  report(options, switches, () => `${lines.join('\n')}\n${problemsText(switchProblems(switches))}`);
  if (unconfirmed.length > 0) process.exitCode = 1;
}
