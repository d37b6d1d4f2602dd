// Matches host names with `*` and `?`, as a shell does. For tags such as $$HOST=n*$$.

/** Returns true if the pattern matches the text. The time grows only with the product of both lengths, so no pattern can make this slow. */
export function globMatches(pattern: string, text: string): boolean {
  let at = 0;
  let star = -1;
  let resume = 0;
  for (let i = 0; i < text.length; ) {
    const wanted = pattern[at];
    if (wanted === '*') {
      star = at++;
      resume = i;
    } else if (wanted === '?' || wanted === text[i]) {
      at++;
      i++;
    } else if (star >= 0) {
      at = star + 1;
      i = ++resume;
    } else {
      return false;
    }
  }
  while (pattern[at] === '*') at++;
  return at === pattern.length;
}

/** Returns the number of characters of a pattern without `*` and `?`. */
export function literals(pattern: string): number {
  return pattern.replace(/[*?]/g, '').length;
}
