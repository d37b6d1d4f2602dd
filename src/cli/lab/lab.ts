// farm lab: runs the farm's nodes as virtual machines, in a network of their own on this machine.
import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { Command, InvalidArgumentError, Option } from 'commander';
import { FarmError } from '../../base/errors.ts';
import { shellWord } from '../../base/shell.ts';
import { labDirectory } from '../../config/directory.ts';
import { attachConsole } from '../../lab/console.ts';
import { findLab, type Lab } from '../../lab/lab.ts';
import { type Firmware, firmwares, type NicModel, type Rom } from '../../lab/lab-plan.ts';
import { farmDirectory, numberArgument } from '../options.ts';
import { commandName } from '../package.ts';
import { table } from '../text.ts';
import { accelOption, bringUpLab, type LabUpOptions, labUsageHints, serveCommand, vncHints } from './bring-up.ts';
import { resumeLab, saveLab } from './save.ts';

export function labCommand(): Command {
  const directory = (command: Command): string => farmDirectory(command);
  return new Command('lab')
    .enablePositionalOptions()
    .description('run the farm on diskless QEMU virtual machines')
    .addCommand(
      new Command('up')
        .description('start farm serve and the nodes as virtual machines in a separate network namespace')
        .argument(
          '[machines]',
          'number of machines; missing nodes are added to the farm (default: all nodes, or 2)',
          numberArgument(1, 64),
        )
        .option('--memory <MiB>', 'memory per machine', numberArgument(64, 65_536), 512)
        .addOption(
          new Option('--nic, --card <model>', 'NIC model of each machine').choices(['e1000', 'virtio-net-pci']),
        )
        .addOption(accelOption())
        .addOption(new Option('--firmware <kind>', 'firmware to boot').choices(firmwares).default('bios'))
        .option('--rom <file>', "NIC boot ROM to use instead of QEMU's, or none", romArgument)
        .option('--screen', 'give each machine a VNC display, keyboard and mouse')
        .option('--tpm', 'give each machine a TPM 2.0')
        .option('--nics <count>', 'NICs per machine, all on one switch (default: 1)', numberArgument(1, 8))
        .option('--disks <count>', 'disks of 4 GB per machine (default: 0)', numberArgument(0, 8))
        .option('--router', "add a router with DHCP and DNS (dnsmasq) to the lab's network")
        .action(async (machines: number | undefined, options: UpOptions, command: Command) => {
          const farm = directory(command);
          const { memory, ...choice } = options;
          const lab = await bringUpLab(farm, machines, { memoryMiB: memory, ...choice, keep: true });
          console.log(
            `${machineCount(lab)} ${lab.machines.length === 1 ? 'is' : 'are'} switched on: ${lab.machines.join(' ')}`,
          );
          console.log(labUsageHints(farm, lab));
          if (choice.screen === true) console.log(vncHints(lab));
        }),
    )
    .addCommand(
      new Command('status')
        .description('show the state of the machines')
        .action(async (_options: unknown, command: Command) => {
          const { machines, serve } = await runningLab(directory(command)).status();
          process.stdout.write(
            table([['MACHINE', 'STATE', 'CONSOLE LOG'], ...machines.map(({ name, state, log }) => [name, state, log])]),
          );
          console.log(`farm serve: ${serve.state}, log ${serve.log}`);
          if (serve.state === 'ended') console.log(`  start it again with: ${commandName()} lab restart-server`);
        }),
    )
    .addCommand(
      new Command('restart-server')
        .description('start farm serve again, while the machines keep running')
        .action(async (_options: unknown, command: Command) => {
          const { serve } = await runningLab(directory(command)).restartServe();
          console.log(`farm serve: ${serve.state}, log ${serve.log}`);
        }),
    )
    .addCommand(
      new Command('console')
        .description("attach to a machine's console (detach with Ctrl-])")
        .argument('<node>', 'machine name')
        .action(async (node: string, _options: unknown, command: Command) => {
          const how = await attachConsole(runningLab(directory(command)), node, process.stdin, process.stdout);
          process.stdin.destroy();
          console.log(how === 'ended' ? `\r\n${node} has stopped` : '');
        }),
    )
    .addCommand(
      new Command('power')
        .description('power a machine on or off, reset it or shut it down')
        .argument('<node>', 'machine name')
        .argument('<action>', 'on, off, reset or shutdown')
        .action(async (node: string, action: string, _options: unknown, command: Command) => {
          if (action !== 'on' && action !== 'off' && action !== 'reset' && action !== 'shutdown') {
            throw new FarmError(
              'usage',
              `there is no power action ${action}`,
              'actions are on, off, reset and shutdown',
            );
          }
          await runningLab(directory(command)).power(node, action);
        }),
    )
    .addCommand(
      new Command('shell')
        .description("run a shell or command in the lab's network")
        .argument('[command...]', 'command and arguments (default: a shell)')
        .passThroughOptions()
        .action(async (argv: string[], _options: unknown, command: Command) => {
          const [program = process.env['SHELL'] ?? '/bin/sh', ...args] = argv;
          const child = runningLab(directory(command)).spawn(program, args);
          process.exitCode = await new Promise<number>((resolve, reject) => {
            child.on('error', reject);
            child.on('exit', (code) => resolve(code ?? 2));
          });
        }),
    )
    .addCommand(
      new Command('save')
        .description('save a reusable snapshot of the running lab and its farm')
        .argument('<directory>', 'new directory on the same file system as the farm')
        .option('--down', 'stop the lab after saving')
        .action(async (to: string, options: { readonly down?: boolean }, command: Command) => {
          const lab = runningLab(directory(command));
          await saveLab(lab, directory(command), to);
          if (options.down === true) await lab.down();
          console.log(`saved; start it with: ${commandName()} lab resume ${shellWord(to)} DIRECTORY`);
        }),
    )
    .addCommand(
      new Command('resume')
        .description('resume a saved lab on a copy of its farm')
        .argument('<saved>', 'directory created by farm lab save')
        .argument('<directory>', 'new directory for the copy')
        .action(async (saved: string, to: string) => {
          const lab = await resumeLab(saved, to, { serve: serveCommand, keep: true });
          console.log(`${machineCount(lab)} resumed: ${lab.machines.join(' ')}`);
          console.log(labUsageHints(resolve(to), lab));
        }),
    )
    .addCommand(
      new Command('down')
        .description('stop all machines and remove the lab')
        .action(async (_options: unknown, command: Command) => {
          await runningLab(directory(command)).down();
          console.log('the lab is down');
        }),
    );
}

interface UpOptions {
  readonly memory: number;
  readonly accel: LabUpOptions['accel'];
  readonly card?: NicModel;
  readonly firmware: Firmware;
  readonly rom?: Rom;
  readonly screen?: boolean;
  readonly tpm?: boolean;
  readonly nics?: number;
  readonly disks?: number;
  readonly router?: boolean;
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

function machineCount({ machines }: Lab): string {
  return machines.length === 1 ? '1 machine' : `${machines.length} machines`;
}
