// Compares the --help text of every command with the golden file. `npm run golden` writes that file.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Command } from 'commander';
import { expect, it } from 'vitest';
import { commands } from '../support/commands.ts';
import { top } from './logged.ts';

/** Fixed help width, independent of the terminal. */
const columns = 120;

function helpOf(command: Command, path: string): readonly string[] {
  command.configureOutput({ getOutHelpWidth: () => columns, getOutHasColors: () => false });
  return [
    `=== ${path} --help\n${command.helpInformation()}`,
    ...command.commands.flatMap((part) => helpOf(part, `${path} ${part.name()}`)),
  ];
}

const everyCommand = await commands();

it("every command's --help matches the golden file", () => {
  const program = new Command('farm');
  for (const command of everyCommand) program.addCommand(command);
  const help = program.commands.map((command) => helpOf(command, `farm ${command.name()}`).join('\n')).sort();
  const golden = join(top, 'test/golden/help.txt');
  if (process.env['UPDATE_GOLDEN'] !== undefined) writeFileSync(golden, help.join('\n'));
  expect(help.join('\n')).toBe(readFileSync(golden, 'utf8'));
  expect(help.length).toBeGreaterThan(20);
});
