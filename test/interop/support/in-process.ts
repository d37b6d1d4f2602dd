// Runs farm's commands in the test's process, for a tenth of the CPU time that starting `bin/farm` takes. They then have
// the test's namespaces and user, and skip what src/cli/main.ts does around a command.
import { expect } from 'vitest';
import { commandNamed } from '../../support/commands.ts';
import { type CommandResult, runCommand } from '../../support/run-command.ts';

export async function runInProcess(directory: string, ...words: readonly string[]): Promise<CommandResult> {
  return runCommand(await commandNamed(words[0] ?? ''), directory, words);
}

/** Returns the output of a command that must succeed. */
export async function outputInProcess(directory: string, ...words: readonly string[]): Promise<string> {
  const { status, stdout, stderr } = await runInProcess(directory, ...words);
  expect(status, stderr).toBe(0);
  return stdout;
}
