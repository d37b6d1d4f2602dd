// Resource limits for a template, since rendering blocks other changes to the farm from being published.

export class RenderLimitError extends Error {}

/**
 * Iterations (`each` and partial calls) per rendering and in total, partial nesting depth, and total output characters.
 */
const limits = { roundsAtOnce: 1_000_000, rounds: 10_000_000, depth: 100, characters: 128 * 1024 ** 2 } as const;

export interface RenderUsage {
  /** Iterations in the current rendering. */
  roundsAtOnce: number;
  rounds: number;
  /** Current partial nesting depth. */
  depth: number;
  characters: number;
}

/** Describes the exceeded limit, if any. Runs for every value of every node. */
export function exceededLimit({ roundsAtOnce, rounds, depth, characters }: RenderUsage): string | undefined {
  if (
    roundsAtOnce <= limits.roundsAtOnce &&
    rounds <= limits.rounds &&
    depth <= limits.depth &&
    characters <= limits.characters
  )
    return undefined;
  if (characters > limits.characters) return `more than ${limits.characters / 1024 ** 2} MiB of text`;
  if (depth > limits.depth) return `more than ${limits.depth} partials within each other`;
  return `more than ${rounds > limits.rounds ? limits.rounds : limits.roundsAtOnce} rounds of each and partials`;
}

/** The most characters in all tags of a template, and in one. The parser's time grows with them, and not with the text. */
const maxTagCharacters = { all: 50_000, one: 2000 };

/** The most blocks within each other. Each `else if` is one more, and the parser's time grows with the square. */
const maxBlockDepth = 500;

/** Throws `RenderLimitError` for a template that is too large to parse. A comment's text does not count. */
export function refuseLargeTags(template: string): void {
  let all = 0;
  let depth = 0;
  const outerDepths: number[] = [];
  for (const [tag] of template.matchAll(/\\\{\{|\{\{~?!|\{\{[^}]*/g)) {
    all += tag.length;
    if (/^\{\{~?(#|\^\s*[^\s~])/.test(tag)) outerDepths.push(depth++);
    else if (/^\{\{~?\s*else\s+[^\s~]/.test(tag)) depth++;
    else if (/^\{\{~?\//.test(tag)) depth = outerDepths.pop() ?? 0;
    if (depth > maxBlockDepth) throw new RenderLimitError(`its blocks are nested more than ${maxBlockDepth} deep`);
    if (tag.length > maxTagCharacters.one)
      throw new RenderLimitError(`a tag has more than ${maxTagCharacters.one} characters`);
    if (all > maxTagCharacters.all)
      throw new RenderLimitError(`its tags have more than ${maxTagCharacters.all} characters`);
  }
}
