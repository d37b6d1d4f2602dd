// farm user hand-out, collect and handouts.

import { Command, InvalidArgumentError, Option } from 'commander';
import { FarmError } from '../../../base/errors.ts';
import { farmDirectory } from '../../../cli/options.ts';
import { report } from '../../../cli/report.ts';
import { jsonOption } from '../../../cli/users/user-output.ts';
import { loadFarm } from '../../../config/config.ts';
import { runAsServerHint } from '../../../config/edit/control-client.ts';
import { parseSize } from '../../../config/quantities.ts';
import { canServeAllUsers } from '../../../vfs/disk/open-disk-tree.ts';
import { collect } from '../handouts/collect.ts';
import { handOut, type TransferOptions } from '../handouts/hand-out.ts';
import { Lesson } from '../handouts/lesson.ts';
import { listHandouts } from '../handouts/list-handouts.ts';
import { outcomeOf } from '../handouts/outcome.ts';
import { planHandout, previewOf } from '../handouts/plan-handout.ts';
import { QuotaCharges } from '../handouts/quota-charges.ts';
import type { Report } from '../page/schemas.ts';
import { printFolders, printHandouts, printPreview, printReport } from './handouts-output.ts';

interface Options {
  readonly maxSize: number;
  readonly hidden?: boolean;
  readonly dryRun?: boolean;
  readonly find?: string;
  readonly json?: boolean;
}

const defaultMaxBytes = 200 * 1024 ** 2;

export function userHandOut(): Command {
  return transferCommand('hand-out', "a folder in the teacher's home", handOut)
    .description("copy a teacher's folder to each pupil of a class, replacing nothing")
    .option('--hidden', "also copy hidden files and editors' backups")
    .option('--dry-run', 'list the files that would go out, and copy nothing');
}

export function userCollect(): Command {
  return transferCommand('collect', 'the name of a folder that was handed out', collect).description(
    "copy a handed-out folder from each pupil to a new folder in the teacher's home",
  );
}

export function userHandouts(): Command {
  return lessonCommand('handouts')
    .description('list the folders that a teacher can collect from a class')
    .option('--find <words>', "search the teacher's home for folders to hand out")
    .option(...jsonOption)
    .action((teacher: string, className: string, { json, find }: Options, command: Command) => {
      const handouts = listHandouts(openLesson(farmDirectory(command), teacher, className), find ?? '');
      report({ json }, handouts, find === undefined ? printHandouts : printFolders);
    });
}

function lessonCommand(name: string): Command {
  return new Command(name).argument('<teacher>', 'login name').argument('<class>', 'a class of this teacher');
}

function transferCommand(name: string, what: string, transfer: (options: TransferOptions) => Promise<Report>): Command {
  return lessonCommand(name)
    .argument('<folder>', what)
    .addOption(
      new Option('--max-size <size>', 'the most to copy for each pupil')
        .argParser(sizeArgument)
        .default(defaultMaxBytes, '200m'),
    )
    .option(...jsonOption)
    .action(async (teacher: string, className: string, folder: string, options: Options, command: Command) => {
      const directory = farmDirectory(command);
      const lesson = openLesson(directory, teacher, className);
      const request = { lesson, folder, maxBytes: options.maxSize, includesHidden: options.hidden === true };
      if (options.dryRun === true) return report(options, previewOf(planHandout(request)), printPreview);
      const charges = new QuotaCharges();
      try {
        const result = await transfer({ ...request, charges });
        report(options, result, printReport);
        if (!outcomeOf(result).isComplete) process.exitCode = 1;
      } finally {
        await charges.send(directory);
      }
    });
}

function sizeArgument(text: string): number {
  const bytes = parseSize(text);
  if (bytes === undefined) throw new InvalidArgumentError('expected a size such as 500m or 2g');
  return bytes;
}

function openLesson(directory: string, teacher: string, className: string): Lesson {
  const farm = loadFarm(directory);
  if (!canServeAllUsers())
    throw new FarmError(
      'tree.root',
      "you do not have the rights to open other users' home directories",
      runAsServerHint,
    );
  return new Lesson(farm, teacher, className);
}
