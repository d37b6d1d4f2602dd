// Decodes a list, with any line endings. Rejects workbooks and other binary files.

import { decode, encodingNamed, unicodeText } from '../../base/files/encodings.ts';
import { withPlainLineEnds } from '../../base/files/plain-spacing.ts';
import { refuseLongLines, refuseMany } from '../../base/files/read-input.ts';
import { invalid } from './imported.ts';
import { type Decoding, unknownEncodingError } from './unknown-encoding.ts';

/**
 * Normalizes newlines and replaces control characters. Throws `import.invalid`, `import.encoding`, and `usage` for an
 * unknown encoding.
 */
export function listText(bytes: Buffer, source: string, decoding: Decoding = {}): string {
  const encoding = decoding.encoding === undefined ? undefined : encodingNamed(decoding.encoding);
  const start = bytes.subarray(0, 4).toString('latin1');
  // Excel's .xlsx and LibreOffice's .ods are zip archives, .xls is an OLE file.
  if (start === 'PK\x03\x04' || start === '\xd0\xcf\x11\xe0')
    throw invalid(source, 'it is an Excel workbook or another archive: save it as CSV');
  const whole = unicodeText(bytes) ?? (encoding && decode(bytes, encoding));
  if (whole?.includes('\0') ?? bytes.includes(0)) throw invalid(source, 'it is a binary file, not a list');
  if (whole === undefined) throw unknownEncodingError(bytes, source, decoding);
  const text = whole.endsWith('\x1a') ? whole.slice(0, -1) : whole; // DOS ends a text with Ctrl-Z
  return printable(withoutColours(withPlainLineEnds(text)));
}

/** The most lines in a list of nodes. ISC's server writes about ten for each lease. */
const maxLines = 1_000_000;
/** The longest line. A whole export in JSON may be one. */
const maxLineLength = 16_000_000;

/** Like `listText`, for a list of nodes. Also throws `file.too-large`. */
export function nodeListText(bytes: Buffer, source: string, decoding: Decoding = {}): string {
  const undecoded = bytes.toString('latin1');
  refuseMany(undecoded, source, /\r\0?\n|[\r\n]/g, maxLines, 'lines');
  refuseLongLines(undecoded, source, maxLineLength);
  return listText(bytes, source, decoding);
}

/** PowerShell 7 and grep leave their colour codes in redirected output. */
function withoutColours(text: string): string {
  return text.replace(/\p{Cc}\[[\d;]*[mK]/gu, (code) => (code.startsWith('\x1b') ? '' : code));
}

/** Replaces control characters, because error messages quote the input. */
export function printable(text: string): string {
  return text.replace(/[^\P{Cc}\t\n\f\v]/gu, '\ufffd');
}
