// The common interface of the node tools. Exit status: 0 success, 1 negative result, 2 error.
import { errorMessage, FarmError } from '../../base/errors.ts';
import type { LocalAddress } from '../../base/network/local-addresses.ts';
import { type Option, parseShortOptions } from '../../base/short-options.ts';
import type { Hpc } from './hpc.ts';

/** All of a tool's I/O. */
export interface ToolEnvironment {
  readonly hpc: Hpc;
  readonly hostname: string;
  readonly addresses: () => readonly LocalAddress[];
  /** Returns the text of a file; `-` is standard input. Throws `FarmError` `file.unreadable`. */
  readonly readText: (path: string) => string;
  /** Writes a file; `-` is standard output. Throws `FarmError` `file.unwritable`. */
  readonly writeText: (path: string, text: string) => void;
  /** Returns the output of ps(1), or its error text. Throws `FarmError` `ps.failed`. */
  readonly ps: (args: readonly string[]) => string | Promise<string>;
  readonly out: (text: string) => void;
  /** Returns true if `out` writes to a terminal. */
  readonly isTerminal?: () => boolean;
  /** Returns true if the working directory is in this node's root or memory, which no other node sees. */
  readonly isInLocalDirectory?: () => boolean;
  readonly stderr: (text: string) => void;
  /** Sleeps; resolves early with true if the user interrupts. */
  readonly pause: (milliseconds: number) => Promise<boolean>;
}

export type Tool = (args: readonly string[], env: ToolEnvironment) => number | Promise<number>;

export interface NamedTool {
  readonly run: Tool;
  readonly usage: string;
}

export const exitOk = 0;
export const exitNo = 1;
export const exitError = 2;

/** Runs a tool or shows its usage, and returns the exit status. Errors go to stderr. */
export async function runNamedTool(
  name: string,
  { run, usage }: NamedTool,
  args: readonly string[],
  env: ToolEnvironment,
): Promise<number> {
  try {
    if (!args.includes('--help')) return await run(args, env);
    env.out(`usage: ${usage.replaceAll('\n', '\n       ')}\n`);
    return exitOk;
  } catch (error) {
    env.stderr(formatToolError(name, error));
    return exitError;
  }
}

export function formatToolError(name: string, error: unknown): string {
  const hint = error instanceof FarmError ? error.hint : undefined;
  return `${name}: ${errorMessage(error)}\n${hint === undefined ? '' : `  ${hint}\n`}`;
}

/**
 * Parses an options-only command line: flags in `plain`, options with values in `valued`. Throws `FarmError` `usage`.
 */
export function readOptions(
  args: readonly string[],
  tool: string,
  plain: string,
  valued: string,
  usage: string,
): readonly Option[] {
  const found: Option[] = [];
  const rest = [...args];
  for (let arg = rest.shift(); arg !== undefined; arg = rest.shift()) {
    const options = arg.startsWith('-') ? parseShortOptions(arg, rest, (letter) => valued.includes(letter)) : [];
    if (options.length === 0 || options.some(({ letter }) => !(plain + valued).includes(letter)))
      throw toolUsageError(`"${arg}" is not an option of ${tool}`, usage);
    const missing = options.find(({ letter, value }) => value === undefined && valued.includes(letter));
    if (missing !== undefined) throw toolUsageError(`-${missing.letter} needs a value`, usage);
    found.push(...options);
  }
  return found;
}

export function toolUsageError(message: string, usage: string): FarmError {
  return new FarmError('usage', message, `usage: ${usage.replaceAll('\n', '\n         ')}`);
}
