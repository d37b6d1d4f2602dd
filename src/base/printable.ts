// Keeps users' text from acting on a terminal or a log.

/** Replaces control and format characters. */
export function printable(text: string): string {
  return text.replace(/[\p{Cc}\p{Cf}]/gu, '?');
}

/**
 * Replaces the control characters in a whole output, which may quote users' text anywhere. Line ends, tabs and page
 * breaks stay, and so do the joiners that some scripts need in names.
 */
export function printableLines(text: string): string {
  return text.replace(/(?!\r\n)[^\P{Cc}\n\t\f]/gu, '?');
}

/** Returns the value of a log line's `key=value`, quoted if necessary. */
export function logValue(value: unknown): string {
  const text = typeof value === 'string' ? value : (JSON.stringify(value) ?? String(value));
  return text === '' || /[\s"=\p{Cc}]/u.test(text) ? printableLines(JSON.stringify(text)) : text;
}
