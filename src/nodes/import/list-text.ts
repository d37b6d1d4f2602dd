// Decodes a list as UTF-8, UTF-16 or Windows-1252, with any line endings. Rejects workbooks and other binary files.

import { withPlainLineEnds } from '../../base/files/plain-spacing.ts';
import { invalid } from './imported.ts';

const decodeWindows1252 = (bytes: Buffer): string => new TextDecoder('windows-1252').decode(bytes);

/**
 * Normalizes newlines and replaces control characters. `decodeOther` decodes text that is not Unicode. Throws
 * `import.invalid`.
 */
export function listText(bytes: Buffer, source: string, decodeOther = decodeWindows1252): string {
  const start = bytes.subarray(0, 4).toString('latin1');
  // Excel's .xlsx and LibreOffice's .ods are zip archives, .xls is an OLE file.
  if (start === 'PK\x03\x04' || start === '\xd0\xcf\x11\xe0')
    throw invalid(source, 'it is an Excel workbook or another archive: save it as CSV');
  const whole = decoded(bytes, decodeOther);
  const text = whole.endsWith('\x1a') ? whole.slice(0, -1) : whole; // DOS ends a text with Ctrl-Z
  if (text.includes('\0')) throw invalid(source, 'it is a binary file, not a list');
  return printable(withoutColours(withPlainLineEnds(text)));
}

/** PowerShell 7 and grep leave their colour codes in redirected output. */
function withoutColours(text: string): string {
  return text.replace(/\p{Cc}\[[\d;]*[mK]/gu, (code) => (code.startsWith('\x1b') ? '' : code));
}

/** Replaces control characters, because error messages quote the input. */
export function printable(text: string): string {
  return text.replace(/[^\P{Cc}\t\n\f\v]/gu, '\ufffd');
}

/** Decodes by BOM. Without one, invalid UTF-8 is left to `decodeOther`. */
function decoded(bytes: Buffer, decodeOther: (bytes: Buffer) => string): string {
  const [first, second] = bytes;
  if (first === 0xff && second === 0xfe) return new TextDecoder('utf-16le').decode(bytes);
  if (first === 0xfe && second === 0xff) return new TextDecoder('utf-16be').decode(bytes);
  // ASCII characters in BOM-less UTF-16 have a zero byte.
  if (first !== 0 && second === 0) return new TextDecoder('utf-16le').decode(bytes);
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    return decodeOther(bytes);
  }
}
