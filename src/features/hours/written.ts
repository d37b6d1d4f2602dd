// The steps that the readers of `hours` and `holidays` share.

/** A value that cannot be read, or has two meanings. The message quotes it, and says what to write. */
export class Unreadable extends Error {}

/** Gives one spelling to the dashes, spaces and words for "to" of a text that was typed or pasted. */
export function plainSpelling(text: string): string {
  return text
    .normalize('NFKC')
    .replace(/\p{Cf}/gu, '')
    .replace(/[\p{Pd}−~]+|\b(?:to|until|till|through|thru)\b/giu, '-')
    .replace(/\s+/g, ' ')
    .replace(/ ?([-,]) ?/g, '$1')
    .trim();
}

/** Returns the index of the name that `word` spells or abbreviates with at least `minLetters`, or -1. */
export function indexOfName(word: string, names: readonly string[], minLetters: number): number {
  const start = word.toLowerCase().replace(/\.$/, '');
  return start.length < minLetters ? -1 : names.findIndex((name) => name.toLowerCase().startsWith(start));
}
