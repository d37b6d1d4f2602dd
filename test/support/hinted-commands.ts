// Finds the `farm` commands in a message, and checks them against the command tree.
import type { Command } from 'commander';
import { computed } from '../../scripts/user-texts.ts';

/** A command ends with its sentence, clause, bracket or line, and before a comment, a conjunction or the next command. */
const mentions =
  /(?<![\w/.-])farm (?=((?!as )(?:-C|[a-z])(?:'[^'\n]*'|(?![,;:.)](?:\s|$)| [(#&|]| (?:and|or|for) |\)[,;.])[^`"\n])*))/g;

/** After these words, a message tells its reader to type the command. Elsewhere it may only name it. */
const requests = /(?:\b(?:run|with|use|see|try|then|next|first|example|it|them|again|or):|\brun|&&) +$/i;

/** Returns what is wrong with the commands in `text`. */
export function commandErrors(program: Command, text: string): readonly string[] {
  return [...text.matchAll(mentions)].flatMap(({ 1: line = '', index }) => {
    const words = line.match(/(?:'[^']*'|\S)+/g) ?? [];
    const error = errorOf(program, words[0] === '-C' ? words.slice(2) : words, requests.test(text.slice(0, index)));
    return error === undefined ? [] : `farm ${line}: ${error}`;
  });
}

function errorOf(command: Command, words: readonly string[], isTyped: boolean): string | undefined {
  const [first = '', ...rest] = words;
  const subcommand = command.commands.find((each) => each.name() === first);
  if (subcommand !== undefined) return errorOf(subcommand, rest, isTyped);
  if (first.includes(computed) && command.commands.length > 0) return undefined;
  const isRunnable = command.commands.length === 0 || command.options.length > 0;
  if (!isRunnable) return isTyped && first !== '' ? `there is no command ${first}` : undefined;
  const { operands, unknown } = splitOptions(command, words);
  if (unknown !== undefined) return `there is no option ${unknown}`;
  return isTyped && !words.includes('--help') ? operandError(command, operands) : undefined;
}

function splitOptions(command: Command, words: readonly string[]) {
  const end = words.includes('--') ? words.indexOf('--') : words.length;
  const operands = words.slice(end + 1);
  let skipsValue = false;
  for (const word of words.slice(0, end)) {
    const option = command.options.find(({ long, short }) => word === long || word === short);
    const isOption = /^--?[a-z]/.test(word) && !word.includes(computed);
    if (isOption && option === undefined && word !== '--help') return { operands, unknown: word };
    if (!isOption && !skipsValue) operands.push(word);
    skipsValue = option?.required === true;
  }
  return { operands, unknown: undefined };
}

/** Prose may follow a command, so only missing operands count, and not spare ones. */
function operandError(command: Command, operands: readonly string[]): string | undefined {
  if (operands.some((word) => /^<\w+>$/.test(word))) return 'a shell takes <word> for a redirection; write WORD';
  if (operands.some((word) => word.includes(computed))) return undefined;
  // Without a recipe it builds debian-13, whichever image the farm uses.
  if (command.name() === 'build' && operands.length === 0) return 'it names no image';
  for (const [index, { required, argChoices }] of command.registeredArguments.entries()) {
    const operand = operands[index];
    if (operand === undefined) return required ? 'an argument is missing' : undefined;
    if (argChoices?.includes(operand) === false) return `${operand} is none of its choices`;
  }
  return undefined;
}
