// Explains that a list is not Unicode, and shows a line in the usual encodings, so that the user can choose.
import { FarmError } from '../../base/errors.ts';
import { byteLines, decode, isUtf8Line, usualEncodings } from '../../base/files/encodings.ts';
import { printable } from '../../base/printable.ts';

/** Returns what may be shown of `line`, which is nothing that could be a password. `top` has the list's first lines. */
export type Censor = (line: string, top: readonly string[]) => string;

export interface Decoding {
  /** The encoding of a file that is not Unicode, as the user has named it. */
  readonly encoding?: string | undefined;
  /** Returns the user's command with `--encoding`. */
  readonly commandWith?: (encoding: string) => string;
  /** For a list whose fields are known. Without it, `oneLetterOf` applies. */
  readonly censor?: Censor;
}

/** The lines that may have a table's heading. */
const topLines = 10;
/** The most lines that are searched for one that may be shown. */
const maxLinesTried = 20;
const maxShownLength = 100;

/** The characters that a decoder returns for bytes that its encoding does not use. */
const noLetter = /[\ufffd\x80-\x9f\p{Co}]/u;
const secretWord = /pass|pw|secret|key|psk|token|auth|kennwort|wachtwoord|contrase|senha|has.o|heslo/i;

/**
 * Leaves only the first accented letter of a line whose fields are unknown, since any word may be a password. Hides all
 * of a line that names a secret, or is below such a heading. An element of XML has its name in its own line.
 */
export function oneLetterOf(line: string, top: readonly string[]): string {
  const context = /^\s*<\w/.test(line) ? [line] : [...top, line];
  const letter = /\P{ASCII}/u.exec(line)?.[0];
  return letter === undefined || context.some((each) => secretWord.test(each)) ? '' : `...${letter}...`;
}

/** Returns `import.encoding`. */
export function unknownEncodingError(bytes: Buffer, source: string, decoding: Decoding): FarmError {
  const { censor = oneLetterOf, commandWith = (encoding) => `--encoding ${encoding}` } = decoding;
  const lines = byteLines(bytes);
  const foreign = lines
    .keys()
    .filter((index) => !isUtf8Line(lines[index] ?? ''))
    .take(maxLinesTried)
    .toArray();
  const [first = 0] = foreign;
  const encodings = Object.keys(usualEncodings).filter((encoding) => !noLetter.test(decode(bytes, encoding)));
  const readingsOf = (index: number) =>
    encodings
      .map((encoding) => {
        const read = (line: string): string => decode(Buffer.from(line, 'latin1'), encoding);
        const line = lines[index] ?? '';
        const top = lines.slice(0, Math.min(index, topLines));
        return { encoding, text: censor(read(line), top.map(read)) };
      })
      .filter(({ text }) => /\P{ASCII}/u.test(text));
  const shown = foreign.find((index) => readingsOf(index).length > 0);
  const readings = shown === undefined ? [] : readingsOf(shown);
  const isMixed = lines.slice(0, first).some((line) => /\P{ASCII}/u.test(line));
  const message = [
    `${source} is not Unicode, so its encoding is ambiguous`,
    isMixed
      ? `line ${first + 1} is not UTF-8, although earlier lines are; no encoding fits both, so correct the file`
      : `line ${first + 1} is the first that is not ASCII`,
    ...(shown === first ? [] : ['that line is not shown, since it may have a password']),
    ...(shown === undefined ? [] : [`line ${shown + 1} reads:`]),
    ...readings.map(
      ({ encoding, text }) => `  ${encoding.padEnd(13)} ${usualEncodings[encoding]?.padEnd(24)} ${excerpt(text)}`,
    ),
  ];
  const [suggested = 'windows-1252'] = readings.map(({ encoding }) => encoding);
  const hint = `nothing was imported; save the list as UTF-8, or run this, with another encoding if ${suggested} has wrong letters:\n  ${commandWith(suggested)}`;
  return new FarmError('import.encoding', message.join('\n  '), hint);
}

/** Cuts a long line so that its first letter that is not ASCII stays. */
function excerpt(line: string): string {
  const text = printable(line.trim().replaceAll('\t', '  '));
  if (text.length <= maxShownLength) return text;
  const start = Math.max(0, text.search(/\P{ASCII}/u) - maxShownLength / 2);
  const end = start + maxShownLength;
  return `${start > 0 ? '...' : ''}${text.slice(start, end)}${end < text.length ? '...' : ''}`;
}
