// The work that a template may take: no other change of the farm is published while it renders.

/** Thrown if a template takes too much work or makes too much text. */
export class TooLarge extends Error {}

/**
 * Rounds of `each` and uses of partials, for one node and for all nodes together; partials within each other; and characters of text for all nodes together.
 */
const limits = { roundsAtOnce: 1_000_000, rounds: 10_000_000, depth: 100, characters: 128 * 1024 ** 2 } as const;

/** The work that a template has taken so far. */
export interface Spent {
  /** Rounds of `each` and uses of partials in the present rendering. */
  roundsAtOnce: number;
  rounds: number;
  /** Number of partials within each other at this moment. */
  depth: number;
  characters: number;
}

/** Returns the limit that a template has passed, in words; undefined if it has passed none. This runs for every value of every node. */
export function excess({ roundsAtOnce, rounds, depth, characters }: Spent): string | undefined {
  if (roundsAtOnce <= limits.roundsAtOnce && rounds <= limits.rounds && depth <= limits.depth && characters <= limits.characters) return undefined;
  if (characters > limits.characters) return `more than ${limits.characters / 1024 ** 2} MiB of text`;
  if (depth > limits.depth) return `more than ${limits.depth} partials within each other`;
  return `more than ${rounds > limits.rounds ? limits.rounds : limits.roundsAtOnce} rounds of each and partials`;
}
