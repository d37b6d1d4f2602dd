// Tests that command outlines yield the same --help and completions as the real commands.
import { Command } from 'commander';
import { expect, it } from 'vitest';
import { commandNames, loadCommands } from '../../../src/cli/commands.ts';
import { outlineOf, stubCommand } from '../../../src/cli/help/outline.ts';

const commands = await loadCommands(commandNames);

it('a command built from an outline has the same outline', () => {
  const outlines = commands.map(outlineOf);
  expect(JSON.parse(JSON.stringify(outlines)).map(stubCommand).map(outlineOf)).toEqual(outlines);
});

it('outlines produce the same command list in --help', () => {
  const helpOf = (listed: readonly Command[]): string => {
    const program = new Command('farm');
    for (const command of listed) program.addCommand(command);
    return program.helpInformation();
  };
  expect(helpOf(commands.map((command) => stubCommand(outlineOf(command))))).toBe(helpOf(commands));
});
