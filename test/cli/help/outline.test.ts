// Tests that outlines have all words of the real commands, so that --help and the Tab key show the same from them.
import { Command } from 'commander';
import { expect, it } from 'vitest';
import { commandNames, loadCommands } from '../../../src/cli/commands.ts';
import { outlineOf, stubCommand } from '../../../src/cli/help/outline.ts';

const commands = await loadCommands(commandNames);

it('a command that was made from an outline has the same outline', () => {
  const outlines = commands.map(outlineOf);
  expect(JSON.parse(JSON.stringify(outlines)).map(stubCommand).map(outlineOf)).toEqual(outlines);
});

it('the list of commands in --help is the same from outlines', () => {
  const helpOf = (listed: readonly Command[]): string => {
    const program = new Command('farm');
    for (const command of listed) program.addCommand(command);
    return program.helpInformation();
  };
  expect(helpOf(commands.map((command) => stubCommand(outlineOf(command))))).toBe(helpOf(commands));
});
