// Parses short options like getopt(3), for mosrun, mtop and setpe, whose options are openMosix's.

export interface Option {
  readonly letter: string;
  /** The option's argument; undefined if it is missing or the option takes none. */
  readonly value: string | undefined;
}

/**
 * Parses the options in one argument. The last may take a value: the remainder of the argument, or else one shifted
 * from `rest`. `takesValue` receives each letter and its candidate value.
 */
export function parseShortOptions(
  arg: string,
  rest: string[],
  takesValue: (letter: string, value: string | undefined) => boolean,
): readonly Option[] {
  const found: Option[] = [];
  for (let at = 1; at < arg.length; at += 1) {
    const letter = arg[at] ?? '';
    const attached = arg.slice(at + 1);
    if (takesValue(letter, attached === '' ? rest[0] : attached))
      return [...found, { letter, value: attached === '' ? rest.shift() : attached }];
    found.push({ letter, value: undefined });
  }
  return found;
}
