// farm report: writes a text file for a bug report, and sends it nowhere.
import { accessSync, constants, lstatSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { Command } from 'commander';
import { errorMessage, FarmError, systemCode } from '../../base/errors.ts';
import { anyText, listParser } from '../../base/json/schemas.ts';
import { printable } from '../../base/printable.ts';
import { makeReport } from '../../report/report.ts';
import { chosenOrAllNodes, type ExcludeOption, nodesArgument, withExclude } from '../node-sets.ts';
import { farmDirectory, numberArgument } from '../options.ts';
import { commandPath, readProgramFile, reportWordsFile, version } from '../package.ts';

interface ReportOptions extends ExcludeOption {
  readonly out?: string;
  readonly timeout: number;
}

const maxPrintedMissing = 10;
const maxNumberedFiles = 1000;

export function reportCommand(): Command {
  return withExclude(
    new Command('report')
      .description("write a text file for a bug report, without secrets or users' names; nothing is sent")
      .argument('[nodes...]', nodesArgument),
  )
    .option('--out <file>', 'write to this new file (default: farm-report.txt, or a numbered name if that exists)')
    .option('--timeout <seconds>', 'time to wait for doctor and for running nodes', numberArgument(1, 3600), 45)
    .action(async (sets: string[], options: ReportOptions, command: Command) => {
      const directory = farmDirectory(command);
      const path = resolve(options.out ?? freeName());
      requireNewFile(path);
      const { text, missing } = await makeReport({
        directory,
        select: sets.length + options.exclude.length === 0 ? undefined : chosenOrAllNodes(options, sets),
        timeoutMs: options.timeout * 1000,
        command: commandPath,
        version: version(),
        words: readProgramFile(
          reportWordsFile,
          listParser(() => anyText),
        ),
      });
      try {
        writeFileSync(path, text, { flag: 'wx', mode: 0o600 });
      } catch (error) {
        if (systemCode(error) === 'EEXIST') throw existsError(path);
        // A full disk lets the file be created, and then refuses its text.
        rmSync(path, { force: true });
        throw unwritableError(path, error);
      }
      process.stdout.write(summary(path, missing));
    });
}

function freeName(): string {
  let name = 'farm-report.txt';
  for (let number = 2; exists(name) && number <= maxNumberedFiles; number += 1) name = `farm-report-${number}.txt`;
  return name;
}

/** A symlink counts even if it leads nowhere. */
function exists(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false }) !== undefined;
}

/** Fails before the wait for doctor and the nodes. Throws `report.exists` and `report.unwritable`. */
function requireNewFile(path: string): void {
  if (exists(path)) throw existsError(path);
  try {
    accessSync(dirname(path), constants.W_OK);
  } catch (error) {
    throw unwritableError(path, error);
  }
}

function existsError(path: string): FarmError {
  return new FarmError('report.exists', `${printable(path)} exists already`, 'name a new file with --out');
}

function unwritableError(path: string, error: unknown): FarmError {
  const message = printable(`${path} cannot be written: ${errorMessage(error)}`);
  return new FarmError('report.unwritable', message, 'name a file in another directory with --out', error);
}

function summary(path: string, missing: readonly string[]): string {
  const rest = missing.length - maxPrintedMissing;
  return [
    `Wrote ${printable(path)}. Nothing was sent.`,
    ...(missing.length === 0 ? [] : ['It lacks:']),
    ...missing.slice(0, maxPrintedMissing).map((line) => `  ${line}`),
    ...(rest > 0 ? [`  and ${rest} more, which the file lists`] : []),
    "Read it before you send it. Secrets and users' names are left out, but it has IP and MAC addresses.",
    '',
  ].join('\n');
}
