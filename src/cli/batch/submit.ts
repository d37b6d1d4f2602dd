// farm job submit: gives the batch queue a job that is described in JSDL.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import { FarmError, sentence } from '../../base/errors.ts';
import { run } from '../../base/processes.ts';
import { shellWord } from '../../batch/commands.ts';
import { sbatchArguments } from '../../batch/jsdl.ts';
import { batchPlaces } from '../../batch/places.ts';
import { requireBatch } from '../../farm/config/batch-setting.ts';
import { loadFarm } from '../../farm/config/config.ts';
import { farmDirectory } from '../options.ts';
import { printable } from '../text.ts';

export function jobSubmit(): Command {
  return new Command('submit')
    .description('give the batch queue a job that is described in JSDL 1.0, as the user who says this')
    .argument('<file>', 'the description, in XML')
    .option('--dry-run', 'only show the call of sbatch')
    .action(async (file: string, { dryRun }: { readonly dryRun?: boolean }, command: Command) => {
      const words = sbatchArguments(read(file), file);
      if (dryRun === true) return console.log(printable(['sbatch', ...words].map(shellWord).join(' ')));
      const directory = farmDirectory(command);
      requireBatch(loadFarm(directory));
      const sbatch = join(batchPlaces(directory).commands, 'sbatch');
      if (!existsSync(sbatch)) throw new FarmError('batch.absent', 'the queue of this farm has never run', 'start it: farm serve');
      process.stdout.write(await run(sbatch, words));
    });
}

function read(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch (error) {
    throw new FarmError('jsdl.unreadable', `${file} cannot be read: ${sentence(error)}`, 'name a file with a job description in JSDL', error);
  }
}
