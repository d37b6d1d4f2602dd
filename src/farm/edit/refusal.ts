// The reasons why machines cannot become nodes, as sentences with the place in the list that the machines come from.
import { FarmError } from '../../base/errors.ts';

/** A machine that cannot be added, with all reasons. */
export interface Refusal {
  /** File and line of the machine, such as hosts.csv:3. */
  readonly place: string | undefined;
  /** Name of the machine, or another text that tells people which one it is. */
  readonly machine: string | undefined;
  readonly reasons: readonly FarmError[];
}

/** Returns a line for each reason: place, machine, fault and remedy. */
export function refusalLines({ place, machine, reasons }: Refusal): readonly string[] {
  return reasons.map(({ message, hint }) =>
    [place, machine, hint === undefined ? message : `${message}; ${hint}`].filter((part) => part !== undefined && part !== '').join(': '),
  );
}

/** Returns one error for all machines of a list that cannot be added, in the order of their lines. `fitting` is the number of the others. */
export function refusalError(refusals: readonly Refusal[], fitting: number): FarmError {
  const codes = new Set(refusals.flatMap(({ reasons }) => reasons.map(({ code }) => code)));
  const [code = 'import.invalid'] = codes;
  const remedy = fitting === 0 ? 'correct the list, or name another --format' : `correct the list, or import the others (${fitting}) with --skip`;
  return new FarmError(codes.size === 1 ? code : 'import.invalid', inOrder(refusals).flatMap(refusalLines).join('\n'), `nothing was imported; ${remedy}`);
}

/** Sorts refusals by their files and lines. */
export function inOrder(refusals: readonly Refusal[]): readonly Refusal[] {
  const { compare } = new Intl.Collator('en', { numeric: true });
  return [...refusals].sort((a, b) => compare(a.place ?? '', b.place ?? ''));
}
