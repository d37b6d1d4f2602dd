// farm batch: runs the batch queue and accepts reduced node hardware.

import { realpathSync } from 'node:fs';
import { Command, Option } from 'commander';
import { FarmError } from '../../../base/errors.ts';
import { type LogFormat, openLog } from '../../../base/log.ts';
import { run } from '../../../base/processes.ts';
import { fetchStatus } from '../../../cli/farm-status.ts';
import { openInterrupts } from '../../../cli/interrupts.ts';
import { chosenNodes, type ExcludeOption, nodesArgument, withExclude } from '../../../cli/node-sets.ts';
import { farmDirectory } from '../../../cli/options.ts';
import { commandPath } from '../../../cli/package.ts';
import { loadFarm } from '../../../config/config.ts';
import { foldNames } from '../../../config/host-range.ts';
import { type Feature, requireInCharge } from '../../../feature.ts';
import { nodeProgram } from '../../../host/node-program.ts';
import { serveBatch } from '../controller.ts';
import { changeKnownHardware, cpusOf } from '../known-hardware.ts';
import { batchPaths } from '../paths.ts';
import { requireBatch } from '../settings.ts';
import type { BatchPowerRequest } from '../sleep.ts';
import { whileServer } from '../while-server.ts';

export function batchCommand(features: readonly Feature[]): Command {
  return new Command('batch')
    .description('manage the batch queue (`batch: slurm`)')
    .addCommand(batchServe(features))
    .addCommand(batchAccept());
}

function batchServe(features: readonly Feature[]): Command {
  return new Command('serve')
    .description('run slurmctld in the foreground and keep its node list current (started by farm serve)')
    .addOption(new Option('--log-format <format>', 'log output format').choices(['pretty', 'json']).default('pretty'))
    .option('-v, --verbose', 'log all slurmctld output')
    .action(
      async (
        { logFormat, verbose }: { readonly logFormat: LogFormat; readonly verbose?: boolean },
        command: Command,
      ) => {
        const directory = realpathSync(farmDirectory(command));
        const interrupts = openInterrupts(new FarmError('batch.interrupted', 'the queue was interrupted'));
        const power = async ({ order, nodes }: BatchPowerRequest): Promise<void> => {
          await run(nodeProgram(), [
            commandPath,
            '-C',
            directory,
            'power',
            order,
            ...nodes,
            ...(order === 'off' ? ['--if-idle'] : []),
          ]);
        };
        const log = openLog(logFormat, process.stdout, verbose === true ? 'debug' : 'info');
        const status = () => fetchStatus(directory);
        const check = () => requireInCharge(features, directory);
        await whileServer(check, interrupts.signal, (signal) =>
          serveBatch({ directory, status, power, log, signal }),
        ).finally(interrupts.close);
      },
    );
}

function batchAccept(): Command {
  return withExclude(
    new Command('accept').description(
      'accept the current hardware of nodes that lost memory or CPUs, so they run jobs again',
    ),
  )
    .argument('<nodes...>', nodesArgument)
    .action(async (sets: string[], options: ExcludeOption, command: Command) => {
      const directory = farmDirectory(command);
      const farm = loadFarm(directory);
      requireBatch(farm);
      const nodes = chosenNodes(options, sets)(farm);
      const reported = new Map((await fetchStatus(directory)).nodes.map(({ name, agent }) => [name, agent?.hardware]));
      const unreported = nodes.map(({ name }) => name).filter((name) => reported.get(name) === undefined);
      if (unreported.length > 0)
        throw new FarmError(
          'batch.unreported',
          `no current hardware report has come from ${foldNames(unreported)}`,
          'the nodes must be running: farm status',
        );
      await changeKnownHardware(batchPaths(directory).hardware, nodes, ({ name }) => reported.get(name));
      for (const { name } of nodes) {
        const hardware = reported.get(name);
        if (hardware !== undefined) console.log(`${name}: ${cpusOf(hardware)} CPUs, ${hardware.memoryMiB} MB`);
      }
    });
}
