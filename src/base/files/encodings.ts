// Decodes a file that a user has written. Only Unicode can be recognized: a spreadsheet saves in the code page of its
// country without saying which, and every way to guess that garbles some lists in silence.
import { isUtf8 } from 'node:buffer';
import { FarmError } from '../errors.ts';

/** Excel's "CSV (MS-DOS)" in western Europe, which TextDecoder lacks. */
const dos = 'cp850';
const dosFrom0x80 =
  'ÇüéâäàåçêëèïîìÄÅÉæÆôöòûùÿÖÜø£Ø×ƒáíóúñÑªº¿®¬½¼¡«»░▒▓│┤ÁÂÀ©╣║╗╝¢¥┐' +
  '└┴┬├─┼ãÃ╚╔╩╦╠═╬¤ðÐÊËÈıÍÎÏ┘┌█▄¦Ì▀ÓßÔÒõÕµþÞÚÛÙýÝ¯´\u00ad±‗¾¶§÷¸°¨·¹³²■\u00a0';

/** The encodings in which spreadsheets save, and where they do. */
export const usualEncodings: Readonly<Record<string, string>> = {
  'windows-1252': 'Western Europe, America',
  'windows-1250': 'Central Europe',
  'windows-1257': 'Baltic',
  'windows-1254': 'Turkish',
  'windows-1251': 'Cyrillic',
  'windows-1253': 'Greek',
  'windows-1255': 'Hebrew',
  'windows-1256': 'Arabic',
  macintosh: 'Excel on a Mac',
  [dos]: 'MS-DOS',
  gb18030: 'simplified Chinese',
  big5: 'traditional Chinese',
  shift_jis: 'Japanese',
  'euc-kr': 'Korean',
};

/** Decodes UTF-8 or UTF-16, with or without a byte order mark. Returns undefined for any other file. */
export function unicodeText(bytes: Buffer): string | undefined {
  const [first, second] = bytes;
  if (first === 0xfe && second === 0xff) return decode(bytes, 'utf-16be');
  // In UTF-16 without a mark, an ASCII character has a zero byte.
  if ((first === 0xff && second === 0xfe) || (first !== 0 && second === 0)) return decode(bytes, 'utf-16le');
  return isUtf8(bytes) ? decode(bytes, 'utf-8') : undefined;
}

/** `encoding` is a result of `encodingNamed`. Bytes that it lacks become U+FFFD. */
export function decode(bytes: Buffer, encoding: string): string {
  if (encoding !== dos) return new TextDecoder(encoding).decode(bytes);
  return bytes.toString('latin1').replace(/[\x80-\xff]/g, (byte) => dosFrom0x80.charAt(byte.charCodeAt(0) - 0x80));
}

/** Returns the usual name of an encoding that a user has named. Throws `FarmError` `usage`. */
export function encodingNamed(name: string): string {
  if (/^(?:cp|ibm)-?850$/i.test(name)) return dos;
  try {
    return new TextDecoder(name).encoding;
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    const hint = `name one of ${Object.keys(usualEncodings).join(', ')}; or save the file as UTF-8`;
    throw new FarmError('usage', `unknown encoding ${JSON.stringify(name)}`, hint);
  }
}

/** Returns the lines of a file that is not Unicode, with one character for each byte. */
export function byteLines(bytes: Buffer): readonly string[] {
  return bytes.toString('latin1').split(/\r{0,2}\n|\r/);
}

/** Takes one of `byteLines`. */
export function isUtf8Line(line: string): boolean {
  return !/[\x80-\xff]/.test(line) || isUtf8(Buffer.from(line, 'latin1'));
}
