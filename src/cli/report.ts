// Prints the result of a command: as JSON with --json, otherwise as text.
import { printableLines } from '../base/printable.ts';

export interface JsonOption {
  readonly json?: boolean | undefined;
}

/** Returns whole lines for stdout. */
type Formatter<T> = (result: T) => string;
/** Prints by itself, because its lines go to both stdout and stderr. */
type Printer<T> = (result: T) => void;

export function report<T>({ json }: JsonOption, result: T, asText: Formatter<T> | Printer<T>): void {
  const text = json === true ? `${JSON.stringify(result, undefined, 2)}\n` : asText(result);
  if (text) process.stdout.write(json === true ? text : printableLines(text));
}
