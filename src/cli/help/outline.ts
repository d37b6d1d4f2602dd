// Keeps the words of all commands in one file, so that --help and the Tab key show them without loading the commands. The build writes that file.
import { Argument, Command, Option } from 'commander';
import { type Fields, fields, list, perhaps, present, text, texts } from '../../base/fields.ts';
import { outlinesFile, readProgramFile } from '../package.ts';

/** The words of a command and of all commands below it. */
export interface Outline {
  readonly name: string;
  readonly description: string;
  readonly arguments: readonly Word[];
  readonly options: readonly Word[];
  readonly commands: readonly Outline[];
}

/** An argument (`<nodes...>`) or an option (`-x, --exclude <nodes>`), and the values to choose from. */
interface Word {
  readonly text: string;
  readonly choices?: readonly string[] | undefined;
}

/** Most commands, options, arguments or choices in one place. */
const wordsMax = 1000;

export function outlineOf(command: Command): Outline {
  return {
    name: command.name(),
    description: command.description(),
    arguments: command.registeredArguments.map((argument) => ({ text: argumentText(argument), choices: argument.argChoices })),
    options: command.options.map(({ flags, argChoices }) => ({ text: flags, choices: argChoices })),
    commands: command.commands.map(outlineOf),
  };
}

function argumentText(argument: Argument): string {
  const name = `${argument.name()}${argument.variadic ? '...' : ''}`;
  return argument.required ? `<${name}>` : `[${name}]`;
}

/** Reads the outlines of all commands of farm. Throws `FarmError` `program.damaged`. */
export function readOutlines(): readonly Outline[] {
  return readProgramFile(outlinesFile, (value) => outlinesIn(new Map([['commands', value]]), 'commands'));
}

function outlinesIn(from: Fields, name: string): readonly Outline[] {
  return list(from, name, wordsMax, (value) => {
    const command = fields(value, 'a command');
    return {
      name: text(command, 'name'),
      description: text(command, 'description'),
      arguments: list(command, 'arguments', wordsMax, readWord),
      options: list(command, 'options', wordsMax, readWord),
      commands: outlinesIn(command, 'commands'),
    };
  });
}

function readWord(value: unknown): Word {
  const from = fields(value, 'a word');
  return { text: text(from, 'text'), ...present({ choices: perhaps(from, 'choices', (word, name) => texts(word, name, wordsMax)) }) };
}

/** Makes a command that has its words, but does nothing. */
export function commandOf(outline: Outline): Command {
  const command = new Command(outline.name).description(outline.description);
  for (const { text, choices } of outline.arguments) command.addArgument(choices === undefined ? new Argument(text) : new Argument(text).choices(choices));
  for (const { text, choices } of outline.options) command.addOption(choices === undefined ? new Option(text) : new Option(text).choices(choices));
  for (const below of outline.commands) command.addCommand(commandOf(below));
  return command;
}
