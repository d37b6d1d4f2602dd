// farm accept-loss: lets the server use a replaced directory, although that lacks files of the former one.
import { rmSync } from 'node:fs';
import { resolve } from 'node:path';
import { Command } from 'commander';
import { FarmError } from '../../base/errors.ts';
import { printable } from '../../base/printable.ts';
import { acceptLossHint, outdatedCopies } from '../../config/disks/replaced/outdated.ts';
import { farmDirectory } from '../options.ts';

export function acceptLossCommand(): Command {
  return new Command('accept-loss')
    .description('let the server use a replaced directory that lacks files of the former one')
    .argument('<directory>', 'the directory in the farm, such as shared/home')
    .action((path: string, _options: unknown, command: Command) => acceptLoss(farmDirectory(command), path));
}

function acceptLoss(farm: string, path: string): void {
  const all = outdatedCopies(farm);
  const copies = all.filter((copy) => resolve(farm, copy.path) === resolve(farm, path));
  if (copies.length === 0)
    throw new FarmError(
      'usage',
      `farm knows of no files that ${printable(path)} lacks`,
      all[0] === undefined ? 'farm status names a directory that was replaced' : `run: ${acceptLossHint(all[0].path)}`,
    );
  const lost = copies.flatMap(({ lacking }) => lacking);
  if (lost.length > 0) console.log(`${printable(path)} lacks these files, or has other versions of them:`);
  for (const each of lost) console.log(`  ${printable(each)}`);
  if (copies.some(({ isWhole }) => !isWhole)) console.log('It may lack files that the server has not recorded.');
  for (const { file } of copies) rmSync(file, { force: true });
  console.log('The server may now use it. If the server has run since before the replacement, restart it.');
}
