// Reads the line ends and no-break spaces that other systems' editors, word processors and web pages leave in a text.

/** U+00A0, and its relatives the figure space and the narrow no-break space. */
export const noBreakSpace: RegExp = /[\u00a0\u2007\u202f]/;

/** Turns CR LF and a lone CR into LF. */
export function withPlainLineEnds(text: string): string {
  return text.replace(/\r{1,2}\n|\r/g, '\n');
}

export function withPlainSpaces(text: string): string {
  return text.replace(new RegExp(noBreakSpace, 'g'), ' ');
}

/** For formats in which neither character can be data. */
export function withPlainSpacing(text: string): string {
  return withPlainSpaces(withPlainLineEnds(text));
}

/** Says why Linux would not find the interpreter of a script; undefined if it would, or if this is no script. */
export function shebangProblem(content: Buffer): string | undefined {
  if (content.toString('latin1', 0, 2) !== '#!') return undefined;
  // Linux reads 256 bytes of this line.
  const [line = ''] = content.toString('utf8', 0, 256).split('\n');
  if (line.includes('\r'))
    return 'its #! line ends in a carriage return (CR), as on Windows; convert the line ends with dos2unix';
  return noBreakSpace.test(line) ? 'its #! line has a no-break space; replace that with a plain space' : undefined;
}
