// Makes text of the bytes of a list: UTF-8, UTF-16 or Windows-1252, with any line ends. Workbooks and other binary files are refused.

import { invalid } from './imported.ts';
import { decodeWindows1252 } from './windows-1252.ts';

/** Returns the text with line feeds only, and without characters that control a terminal. Throws `import.invalid`. */
export function listText(bytes: Buffer, source: string): string {
  const start = bytes.subarray(0, 4).toString('latin1');
  // Excel's .xlsx and LibreOffice's .ods are zip archives, .xls is an OLE file.
  if (start === 'PK\x03\x04' || start === '\xd0\xcf\x11\xe0') throw invalid(source, 'it is an Excel workbook or another archive: save it as CSV');
  const whole = decoded(bytes);
  const text = whole.endsWith('\x1a') ? whole.slice(0, -1) : whole; // DOS ends a text with Ctrl-Z
  if (text.includes('\0')) throw invalid(source, 'it is a binary file, not a list');
  return printable(text.replace(/\r\n?/g, '\n'));
}

/** Replaces the characters that control a terminal: messages quote the values of a list. */
export function printable(text: string): string {
  return text.replace(/[^\P{Cc}\t\n\f\v]/gu, '\ufffd');
}

/** Decodes by the byte-order mark. Without one a text that is not UTF-8 is taken for that of a Windows program. */
function decoded(bytes: Buffer): string {
  const [first, second] = bytes;
  if (first === 0xff && second === 0xfe) return new TextDecoder('utf-16le').decode(bytes);
  if (first === 0xfe && second === 0xff) return new TextDecoder('utf-16be').decode(bytes);
  // UTF-16 without a mark has a zero in each letter of a heading.
  if (first !== 0 && second === 0) return new TextDecoder('utf-16le').decode(bytes);
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    return decodeWindows1252(bytes);
  }
}
