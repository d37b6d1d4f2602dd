// farm job submit: submits a JSDL job to the batch queue.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import { errorMessage, FarmError } from '../../../base/errors.ts';
import { readInput } from '../../../base/files/read-input.ts';
import { printable } from '../../../base/printable.ts';
import { run } from '../../../base/processes.ts';
import { shellWord } from '../../../base/shell.ts';
import { farmDirectory } from '../../../cli/options.ts';
import { loadFarm } from '../../../config/config.ts';
import type { Extension } from '../../../feature.ts';
import { batchPaths } from '../paths.ts';
import { requireBatch } from '../settings.ts';

export const extendJob: Extension = (command) => command.addCommand(jobSubmit());

function jobSubmit(): Command {
  return new Command('submit')
    .description('submit a JSDL 1.0 job to the batch queue as the current user')
    .argument('<file>', 'job description (XML)')
    .option('--dry-run', 'print the sbatch command without running it')
    .action(async (file: string, { dryRun }: { readonly dryRun?: boolean }, command: Command) => {
      const { sbatchArguments } = await import('../jsdl.ts');
      const args = sbatchArguments(read(file), file);
      if (dryRun === true) return console.log(printable(['sbatch', ...args].map(shellWord).join(' ')));
      const directory = farmDirectory(command);
      requireBatch(loadFarm(directory));
      const sbatch = join(batchPaths(directory).commands, 'sbatch');
      if (!existsSync(sbatch))
        throw new FarmError('batch.absent', 'the queue of this farm has never run', 'start it: farm serve');
      process.stdout.write(await run(sbatch, args));
    });
}

function read(file: string): string {
  try {
    return readInput(file, 'settings').toString();
  } catch (error) {
    throw new FarmError(
      'jsdl.unreadable',
      `${file} cannot be read: ${errorMessage(error)}`,
      'name a file with a job description in JSDL',
      error,
    );
  }
}
