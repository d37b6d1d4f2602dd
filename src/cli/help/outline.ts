// Command outlines, generated at build time so that --help and completion need not load the commands.
import { Argument, Command, Option } from 'commander';
import { type Fields, fields, list, omitUndefined, optionalField, text, texts } from '../../base/fields.ts';
import { outlinesFile, readProgramFile } from '../package.ts';

/** Syntax of a command and its subcommands. */
export interface Outline {
  readonly name: string;
  readonly arguments: readonly Parameter[];
  readonly options: readonly Parameter[];
  readonly commands: readonly Outline[];
}

/** An argument (`<nodes...>`) or an option (`-x, --exclude <nodes>`), and the values to choose from. */
interface Parameter {
  readonly text: string;
  readonly choices?: readonly string[] | undefined;
}

/** Per list of commands, options, arguments or choices. */
const maxEntries = 1000;

export function outlineOf(command: Command): Outline {
  return {
    name: command.name(),
    arguments: command.registeredArguments.map((argument) => ({
      text: argumentText(argument),
      choices: argument.argChoices,
    })),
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
  return list(from, name, maxEntries, (value) => {
    const command = fields(value, 'a command');
    return {
      name: text(command, 'name'),
      arguments: list(command, 'arguments', maxEntries, readParameter),
      options: list(command, 'options', maxEntries, readParameter),
      commands: outlinesIn(command, 'commands'),
    };
  });
}

function readParameter(value: unknown): Parameter {
  const from = fields(value, 'a word');
  return {
    text: text(from, 'text'),
    ...omitUndefined({ choices: optionalField(from, 'choices', (word, name) => texts(word, name, maxEntries)) }),
  };
}

/** Builds a command without an action. */
export function stubCommand(outline: Outline): Command {
  const command = new Command(outline.name);
  for (const { text, choices } of outline.arguments)
    command.addArgument(choices === undefined ? new Argument(text) : new Argument(text).choices(choices));
  for (const { text, choices } of outline.options)
    command.addOption(choices === undefined ? new Option(text) : new Option(text).choices(choices));
  for (const subcommand of outline.commands) command.addCommand(stubCommand(subcommand));
  return command;
}
