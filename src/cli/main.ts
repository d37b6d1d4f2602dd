// Runs the farm command. Exit status: 0 success, 1 negative result, 2 error.

import { Command, CommanderError } from 'commander';
import { FarmError } from '../base/errors.ts';
import { useFeatures } from '../config/features.ts';
import * as featureList from '../features/index.ts';
import { commandEntries, loadCommands, quickCommands, wantedCommands } from './commands.ts';
import { exitStatus, failureJson, failureText } from './failure-text.ts';
import { groupedHelp } from './help/command-list.ts';
import { readOutlines, stubCommand } from './help/outline.ts';
import { version } from './package.ts';

const features = Object.values(featureList);
useFeatures(features);
const entries = commandEntries(features);

/** Builds the command tree. Only the requested command is loaded; the others are stubs. */
async function farmProgram(): Promise<Command> {
  const program = new Command('farm')
    .description('Provision diskless PCs over the network and run them as one cluster.')
    .option('-C, --directory <dir>', 'farm directory (default: $FARM_DIR, or search upwards)')
    .version(version(), '-V, --version')
    .enablePositionalOptions()
    .showHelpAfterError('(farm --help shows all commands)')
    .exitOverride();
  const wanted = wantedCommands([...entries.keys()], process.argv.slice(2));
  // Loading the server's modules would already grow the heap.
  if (wanted.length === 1 && wanted[0] === 'serve') (await import('../host/workers/small-heap.ts')).limitHeapGrowth();
  const loaded = await loadCommands(features, wanted);
  for (const outline of readOutlines()) {
    program.addCommand(
      inheritSettings(loaded.find((command) => command.name() === outline.name) ?? stubCommand(outline), program),
    );
  }
  return program.configureHelp(groupedHelp(entries)); // last, so that no command inherits it
}

/**
 * Copies settings recursively. Commander propagates only one level, but a usage error in `farm node list` must also
 * exit with 2.
 */
function inheritSettings(command: Command, parent: Command): Command {
  command.copyInheritedSettings(parent);
  for (const subcommand of command.commands) inheritSettings(subcommand, command);
  return command;
}

export async function runCommand(): Promise<void> {
  // A closed pipe (`farm status | head -1`) is not an error.
  process.stdout.on('error', (error: NodeJS.ErrnoException) => process.exit(error.code === 'EPIPE' ? 0 : 2));

  let asJson = false;
  let namedDirectory: string | undefined;
  try {
    const program = await farmProgram();
    let reportConflicts: (() => Promise<void>) | undefined;
    let editedFarms: ReadonlySet<string> = new Set();
    program.hook('preAction', async (_program, command) => {
      asJson = command.opts()['json'] === true;
      namedDirectory = program.opts<{ directory?: string }>().directory;
      if (quickCommands.includes(program.args[0] ?? '')) return;
      const edits = await import('../config/edit/own-edits.ts');
      edits.editor.isCommand = program.args[0] !== 'serve';
      ({ editedFarms } = edits);
      await (await import('./preconditions.ts')).checkPreconditions(command, entries, features);
      if (entries.get(program.args[0] ?? '')?.affectsConflicts?.includes(command.name()) === true)
        reportConflicts = await (await import('../conflicts/commands/caused.ts')).watchForConflicts(command);
    });
    await program.parseAsync();
    for (const directory of editedFarms) await (await import('./rejected-edit.ts')).warnIfRejected(directory);
    await reportConflicts?.();
  } catch (error) {
    if (!(error instanceof CommanderError)) {
      const { printableLines } = await import('../base/printable.ts');
      process.stderr.write(asJson ? failureJson(error) : printableLines(failureText(error)));
    }
    if (!asJson && error instanceof FarmError && error.code !== 'farm.missing') {
      const { directoryNote } = await import('./directory-note.ts');
      process.stderr.write(directoryNote(error.hint ?? '', namedDirectory, process.stderr.isTTY));
    }
    process.exitCode = exitStatus(error);
  }
}
