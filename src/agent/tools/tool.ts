// The interface of all tools: arguments and a world go in, text and an exit status come out.
// Exit status: 0 done, 1 the answer is no, 2 could not do it.
import { FarmError, sentence } from '../../base/errors.ts';
import { type Option, optionsIn } from '../../base/letter-options.ts';
import type { LocalAddress } from '../../base/network/local-addresses.ts';
import type { Hpc } from './hpc.ts';

/** Everything outside of this process that tools use, besides /hpc. */
export interface World {
  readonly hpc: Hpc;
  readonly hostname: string;
  readonly addresses: () => readonly LocalAddress[];
  /** Returns the text of a file; `-` is standard input. Throws `FarmError` `file.unreadable`. */
  readonly readText: (path: string) => string;
  /** Writes a file; `-` is standard output. Throws `FarmError` `file.unwritable`. */
  readonly writeText: (path: string, text: string) => void;
  /** Returns all that ps(1) prints with these arguments, its complaints too. Throws `FarmError` `ps.failed`. */
  readonly ps: (args: readonly string[]) => string | Promise<string>;
  readonly out: (text: string) => void;
  readonly complain: (text: string) => void;
  /** Settles after so many milliseconds, or sooner with true when the user interrupts. */
  readonly pause: (milliseconds: number) => Promise<boolean>;
}

export type Tool = (args: readonly string[], world: World) => number | Promise<number>;

export interface NamedTool {
  readonly run: Tool;
  readonly usage: string;
}

export const done = 0;
export const no = 1;
export const unable = 2;

/** Runs a tool, or shows its usage, and returns the exit status. An error becomes a complaint. */
export async function runNamed(name: string, { run, usage }: NamedTool, args: readonly string[], world: World): Promise<number> {
  try {
    if (!args.includes('--help')) return await run(args, world);
    world.out(`usage: ${usage.replaceAll('\n', '\n       ')}\n`);
    return done;
  } catch (error) {
    world.complain(complaintOf(name, error));
    return unable;
  }
}

export function complaintOf(name: string, error: unknown): string {
  const hint = error instanceof FarmError ? error.hint : undefined;
  return `${name}: ${sentence(error)}\n${hint === undefined ? '' : `  ${hint}\n`}`;
}

/**
 * Reads the arguments of a tool that takes options only: the letters in `plain`, and the letters in `valued`, which have a value. Throws `FarmError` `usage`.
 */
export function readOptions(args: readonly string[], tool: string, plain: string, valued: string, usage: string): readonly Option[] {
  const found: Option[] = [];
  const rest = [...args];
  for (let word = rest.shift(); word !== undefined; word = rest.shift()) {
    const options = word.startsWith('-') ? optionsIn(word, rest, (letter) => valued.includes(letter)) : [];
    if (options.length === 0 || options.some(({ letter }) => !(plain + valued).includes(letter))) throw misuse(`"${word}" is no option of ${tool}`, usage);
    const missing = options.find(({ letter, value }) => value === undefined && valued.includes(letter));
    if (missing !== undefined) throw misuse(`-${missing.letter} needs a value`, usage);
    found.push(...options);
  }
  return found;
}

/** Makes the error for wrong usage, with the line that shows the right one. */
export function misuse(message: string, usage: string): FarmError {
  return new FarmError('usage', message, `usage: ${usage.replaceAll('\n', '\n         ')}`);
}
