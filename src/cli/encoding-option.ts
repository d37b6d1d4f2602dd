// The option --encoding of the commands that import a list.
import { shellWord } from '../base/shell.ts';
import { commandName } from './package.ts';

export const encodingOption = [
  '--encoding <name>',
  'encoding of a file that is not Unicode, e.g. windows-1252',
] as const;

/** Returns the command line of this process with the option, for a hint. */
export function commandWithEncoding(encoding: string): string {
  const words = process.argv.slice(2);
  const end = words.includes('--') ? words.indexOf('--') : words.length;
  return [commandName(), ...words.toSpliced(end, 0, '--encoding', encoding)].map(shellWord).join(' ');
}
