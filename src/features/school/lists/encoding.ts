// Decodes user lists that are not Unicode. Excel saves CSV in the code page of its country, without saying which.
import { FarmError } from '../../../base/errors.ts';
import { listText, printable } from '../../../nodes/import/list-text.ts';
import type { Person } from '../../../users/person.ts';

const western = 'windows-1252';
/** Excel's "CSV (MS-DOS)" in western Europe, which TextDecoder lacks. */
const dos = 'cp850';
const dosFrom0x80 =
  'ÇüéâäàåçêëèïîìÄÅÉæÆôöòûùÿÖÜø£Ø×ƒáíóúñÑªº¿®¬½¼¡«»░▒▓│┤ÁÂÀ©╣║╗╝¢¥┐' +
  '└┴┬├─┼ãÃ╚╔╩╦╠═╬¤ðÐÊËÈıÍÎÏ┘┌█▄¦Ì▀ÓßÔÒõÕµþÞÚÛÙýÝ¯´\u00ad±‗¾¶§÷¸°¨·¹³²■\u00a0';

/** Words of a heading that tell the country. */
const headingWords: Readonly<Record<string, RegExp>> = {
  'windows-1250': /\b(?:nazwisko|imię|příjmení|třída|priezvisko|vezetéknév|prezime|priimek|prenume)(?!\p{L})/iu,
  'windows-1251': /фамилия|прізвище|фио|піб/iu,
  'windows-1253': /επώνυμο|επωνυμο/iu,
  'windows-1254': /\bsoyad/iu,
  'windows-1255': /שם משפחה|שם פרטי/u,
  'windows-1256': /الاسم/u,
  'windows-1257': /pavardė|uzvārds/iu,
  gb18030: /姓名/u,
  big5: /姓名/u,
  shift_jis: /氏名/u,
  'euc-kr': /이름|성명/u,
};
/** Enough for a title and the heading. */
const headingBytes = 1000;
/** Tried if Windows-1252 garbles words. */
const otherEncodings = ['macintosh', dos, ...Object.keys(headingWords)];

/** Signs of a word that was decoded with the wrong code page. */
const garbledForms: readonly RegExp[] = [
  /[^\p{ASCII}\p{L}\p{M}\s‘’“”„«»–—´·°]|[ƒˆ]/u,
  // A quotation mark where a letter would be.
  /\p{L}[“”„«»]\p{L}|\p{L}„|^[^„“]*\p{L}[‘”]$/u,
  // A capital inside a word.
  /(?<!\b(?:Ma?c|De|Le|La))(?<=\p{Ll})(?![A-Z])\p{Lu}|\p{Lu}(?![A-Z])\p{Lu}(?!ß)\p{Ll}|(?![a-zß])\p{Ll}[A-Z]/u,
  // Only accented letters, or two scripts.
  /^(?:[À-ÿ]{4,}|[À-ž]{6,})$/u,
  /\p{sc=Latin}[^\P{L}\p{sc=Latin}]|[^\P{L}\p{sc=Latin}]\p{sc=Latin}/u,
];
/** Letters that the Latin code pages of Windows have in common. */
const unambiguous = /^[\p{ASCII}ÁÂÄÇÉËÍÎÓÔÖÚÜßáâäçéëíîóôöúü]*$/u;

export interface DecodedList {
  readonly text: string;
  /** The code page, if it had to be guessed. */
  readonly guessed: string | undefined;
}

/**
 * `encoding` applies to a file that is not Unicode. Throws `import.invalid`, `import.encoding`, and `usage` for an
 * unknown encoding.
 */
export function decodeList(bytes: Buffer, source: string, encoding?: string): DecodedList {
  const given = encoding === undefined ? undefined : canonicalName(encoding);
  let guessed: string | undefined;
  const text = listText(bytes, source, () => {
    if (given !== undefined) return decode(bytes, given);
    guessed = encodingByHeading(bytes) ?? encodingByWords(bytes, source);
    return decode(bytes, guessed);
  });
  return { text, guessed };
}

function encodingByHeading(bytes: Buffer): string | undefined {
  const top = bytes.subarray(0, headingBytes);
  return Object.entries(headingWords).find(([encoding, words]) => words.test(decode(top, encoding)))?.[0];
}

/** The words that are not ASCII, in one encoding. */
interface Reading {
  readonly encoding: string;
  readonly words: readonly string[];
  readonly garbled: number;
}

function readingIn(bytes: Buffer, encoding: string): Reading {
  const words = decode(bytes, encoding)
    .split(/[\t\n\r ,;|"./()-]+/)
    .filter((word) => /\P{ASCII}/u.test(word) && /[a-zA-Z]|\P{ASCII}{2}/u.test(word));
  const garbled = words.filter((word) => garbledForms.some((form) => form.test(word))).length;
  return { encoding, words, garbled };
}

/** Returns Windows-1252, unless another code page garbles far fewer words. Throws if none or several will do. */
function encodingByWords(bytes: Buffer, source: string): string {
  const usual = readingIn(bytes, western);
  if (usual.garbled === 0) return western;
  const others = otherEncodings
    .map((encoding) => readingIn(bytes, encoding))
    .filter(({ words, garbled }) => words.length > 0 && 2 * garbled < usual.garbled);
  const fewest = Math.min(...others.map(({ garbled }) => garbled));
  const best = others
    .filter(({ garbled }) => garbled === fewest)
    .filter(({ words }, index, all) => all.findIndex((other) => other.words.join() === words.join()) === index);
  const [first, second] = best;
  if (first !== undefined && second === undefined) return first.encoding;
  if (first === undefined && 2 * usual.garbled <= usual.words.length) return western;
  const choices = (first === undefined ? [usual] : best).map(
    ({ encoding, words }) => `--encoding ${encoding} reads ${words.slice(0, 3).join(' ')}`,
  );
  throw new FarmError(
    'import.encoding',
    printable([`${source} is not UTF-8, and its encoding is not certain:`, ...choices].join('\n')),
    'name the encoding that gives the right letters, or save the list as "CSV UTF-8"; nothing was imported',
  );
}

function canonicalName(encoding: string): string {
  if (/^(?:cp|ibm)-?850$/i.test(encoding)) return dos;
  try {
    return new TextDecoder(encoding).encoding;
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    const hint = `name one of ${[western, ...otherEncodings].join(', ')}; or save the list as "CSV UTF-8"`;
    throw new FarmError('usage', `unknown encoding ${JSON.stringify(encoding)}`, hint);
  }
}

function decode(bytes: Buffer, encoding: string): string {
  if (encoding !== dos) return new TextDecoder(encoding).decode(bytes);
  return bytes.toString('latin1').replace(/[\x80-\xff]/g, (byte) => dosFrom0x80.charAt(byte.charCodeAt(0) - 0x80));
}

/** Returns notes about names whose letters may be wrong. */
export function letterNotes(people: readonly Person[], source: string, guessed: string | undefined): readonly string[] {
  // UTF-8 that another program has read as Windows-1252, or letters that it could not read or write.
  const notes = people
    .filter(({ fullName = '' }) => /[\ufffd?]|[ÃÅ][\u00a1-\u00bf]/.test(fullName))
    .map(({ place, fullName }) => `${place}: ${fullName} has damaged letters: export the list again, as UTF-8`);
  if (guessed === undefined) return notes;
  const examples = people
    .filter(({ fullName = '' }) => !unambiguous.test(fullName))
    .slice(0, 3)
    .map(({ fullName }) => fullName);
  if (examples.length === 0) return notes;
  const reading = `${source} is not UTF-8, and is read as ${guessed}: ${examples.join(', ')}`;
  return [`${reading}; for other letters use --encoding`, ...notes];
}
