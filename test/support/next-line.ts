// Reads the answers of a program, one line at a time.

/** Returns the next line, and throws if the program has closed its output. */
export async function nextLine(lines: AsyncIterator<string>): Promise<string> {
  const { done, value } = await lines.next();
  if (done) throw new Error('the program has ended instead of answering');
  return value;
}
