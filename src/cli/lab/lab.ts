// farm lab: runs the farm's nodes as virtual machines, in a network of their own on this machine.
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { Command, InvalidArgumentError, Option } from 'commander';
import { FarmError } from '../../base/errors.ts';
import { labDirectory } from '../../farm/config/directory.ts';
import { attachConsole } from '../../lab/console.ts';
import { findLab, type Lab } from '../../lab/lab.ts';
import { type Card, type Firmware, firmwares, type Rom } from '../../lab/lab-plan.ts';
import { farmDirectory, numberArgument } from '../options.ts';
import { commandName } from '../package.ts';
import { table } from '../text.ts';
import { accelOption, bringUp, howToLook, howToSee, type LabChoice, serveCommand } from './bring-up.ts';
import { resumeLab, saveLab } from './save.ts';

export function labCommand(): Command {
  const directory = (command: Command): string => farmDirectory(command);
  return new Command('lab')
    .enablePositionalOptions()
    .description('a virtual farm: diskless QEMU machines that boot from this farm')
    .addCommand(
      new Command('up')
        .description("start the farm's nodes as virtual machines, with farm serve, in a network namespace of their own")
        .argument('[machines]', 'how many; missing nodes are added to the farm (default: all nodes, or 2)', numberArgument(1, 64))
        .option('--memory <MiB>', 'memory of each machine', numberArgument(64, 65_536), 512)
        .addOption(new Option('--nic, --card <model>', 'NIC model of each machine').choices(['e1000', 'virtio-net-pci']))
        .addOption(accelOption())
        .addOption(new Option('--firmware <kind>', 'what each machine is switched on into').choices(firmwares).default('bios'))
        .option('--rom <file>', "another boot ROM on the card than QEMU's own, or none", romArgument)
        .option('--screen', 'give each machine a screen, a keyboard and a mouse, for a VNC viewer')
        .action(async (machines: number | undefined, options: UpOptions, command: Command) => {
          const farm = directory(command);
          const { memory, ...choice } = options;
          const lab = await bringUp(farm, machines, { memoryMiB: memory, ...choice, keep: true });
          console.log(`${lab.machines.length} machines are switched on: ${lab.machines.join(' ')}`);
          console.log(howToLook(farm, lab));
          if (choice.screen === true) console.log(howToSee(lab));
        }),
    )
    .addCommand(
      new Command('status').description('which machines run').action(async (_options: unknown, command: Command) => {
        const { machines, serve } = await runningLab(directory(command)).status();
        process.stdout.write(table([['MACHINE', 'STATE', 'CONSOLE LOG'], ...machines.map(({ name, state, log }) => [name, state, log])]));
        console.log(`farm serve: ${serve.state}, log ${serve.log}`);
      }),
    )
    .addCommand(
      new Command('console')
        .description("a machine's console; leave it with Ctrl-]")
        .argument('<node>')
        .action(async (node: string, _options: unknown, command: Command) => {
          const how = await attachConsole(runningLab(directory(command)), node, process.stdin, process.stdout);
          process.stdin.destroy();
          console.log(how === 'ended' ? `\r\n${node} has ended` : '');
        }),
    )
    .addCommand(
      new Command('power')
        .description('switch a machine on or off, reset it, or shut it down')
        .argument('<node>', "the machine's name")
        .argument('<action>', 'on, off, reset or shutdown')
        .action(async (node: string, action: string, _options: unknown, command: Command) => {
          if (action !== 'on' && action !== 'off' && action !== 'reset' && action !== 'shutdown') {
            throw new FarmError('usage', `there is no power action ${action}`, 'actions are on, off, reset and shutdown');
          }
          await runningLab(directory(command)).power(node, action);
        }),
    )
    .addCommand(
      new Command('shell')
        .description("a shell, or a command, in the lab's network")
        .argument('[command...]')
        .passThroughOptions()
        .action(async (words: string[], _options: unknown, command: Command) => {
          const [program = process.env['SHELL'] ?? '/bin/sh', ...args] = words;
          const child = runningLab(directory(command)).spawn(program, args);
          process.exitCode = await new Promise<number>((resolve, reject) => {
            child.on('error', reject);
            child.on('exit', (code) => resolve(code ?? 2));
          });
        }),
    )
    .addCommand(
      new Command('save')
        .description('save the running lab with its farm, to resume it any number of times')
        .argument('<directory>', 'a new one, in the file system of the farm')
        .option('--down', 'take the lab down then')
        .action(async (to: string, options: { readonly down?: boolean }, command: Command) => {
          const lab = runningLab(directory(command));
          await saveLab(lab, directory(command), to);
          if (options.down === true) await lab.down();
          console.log(`saved; start it with: ${commandName()} lab resume ${to} DIRECTORY`);
        }),
    )
    .addCommand(
      new Command('resume')
        .description('start a saved lab where it was, on a copy of its farm')
        .argument('<saved>', 'the directory that farm lab save has made')
        .argument('<directory>', 'a new one for the copy')
        .action(async (saved: string, to: string) => {
          const lab = await resumeLab(saved, to, { serve: serveCommand, keep: true });
          console.log(`${lab.machines.length} machines go on: ${lab.machines.join(' ')}`);
          console.log(howToLook(resolve(to), lab));
        }),
    )
    .addCommand(
      new Command('down').description('switch everything off and remove it').action(async (_options: unknown, command: Command) => {
        await runningLab(directory(command)).down();
        console.log('the lab is down');
      }),
    );
}

interface UpOptions {
  readonly memory: number;
  readonly accel: LabChoice['accel'];
  readonly card?: Card;
  readonly firmware: Firmware;
  readonly rom?: Rom;
  readonly screen?: boolean;
}

function romArgument(text: string): Rom {
  const path = resolve(text);
  if (text === 'none') return 'none';
  if (!existsSync(path)) throw new InvalidArgumentError('Write none, or the path of a ROM.');
  return path as Rom;
}

function runningLab(directory: string): Lab {
  const lab = findLab(labDirectory(directory));
  if (lab === undefined) throw new FarmError('lab.down', 'no lab runs for this farm', 'start one with: farm lab up');
  return lab;
}
