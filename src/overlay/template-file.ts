// Reads a template file: its text in whatever way editors save it, and the first line, which can say mode, owner and kind of the result.
import { FarmError } from '../base/errors.ts';
import { keptText } from '../base/kept-text.ts';

/** A user or group of the nodes: a number, or a name that each image has a number for. */
export type Account = number | string;

export interface TemplateFile {
  /** The template as `keptText` reads it, or the bytes behind a first line with `plain`. */
  readonly content: string | Buffer;
  readonly isSymlink: boolean;
  /** Permission bits; undefined for those of the template file. */
  readonly mode: number | undefined;
  readonly owner: Account;
  readonly group: Account;
  /** Set if the first line is read as a comment although it looks like mistyped settings. */
  readonly warning?: string | undefined;
}

/** Reads the `bytes` of a template, which messages call `origin`. Throws `FarmError` `overlay.encoding` and `overlay.header`. */
export function readTemplateFile(bytes: Buffer, origin: string): TemplateFile {
  const mark = bytes.subarray(0, 3).equals(utf8Mark) ? 3 : 0;
  const { isPlain, isCrlf: _isCrlf, length, ...settings } = readHeader(bytes.toString('latin1', mark, mark + headerMax), origin);
  if (isPlain) return { ...settings, content: bytes.subarray(mark + length) };
  const content = textOf(bytes, origin);
  const { isPlain: _isPlain, isCrlf, length: _length, ...header } = readHeader(content.slice(0, headerMax), origin);
  return { ...header, content: isCrlf ? content.replaceAll('\n', '\r\n') : content };
}

/** Longest first line that is looked at, in bytes. */
const headerMax = 1024;
const utf8Mark = Buffer.from('\ufeff');

/** Returns the text without a byte-order mark, with the line ends of Linux. */
function textOf(bytes: Buffer, origin: string): string {
  const text = decoded(bytes, origin);
  if (text.includes('\0')) throw new FarmError('overlay.encoding', `${origin}: the template has NUL characters`, 'save it as UTF-8');
  return text.includes('\n') ? text.replaceAll('\r\n', '\n') : text.replaceAll('\r', '\n');
}

/** Reads UTF-16 by its mark. In any other text, bytes that are not UTF-8 are kept: nothing says which character set they are of. */
function decoded(bytes: Buffer, origin: string): string {
  const [first, second] = bytes;
  const encoding = first === 0xff && second === 0xfe ? 'utf-16le' : first === 0xfe && second === 0xff ? 'utf-16be' : undefined;
  if (encoding === undefined) return keptText(bytes).replace(/^\ufeff/, '');
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch (error) {
    const remedy = 'save it as UTF-8; or keep its bytes: {{!-- plain --}} as first line, or no .hbs in its name';
    throw new FarmError('overlay.encoding', `${origin}: the template is not ${encoding.toUpperCase()}`, remedy, error);
  }
}

interface Header extends Omit<TemplateFile, 'content'> {
  readonly isPlain: boolean;
  readonly isCrlf: boolean;
  /** Length of the first line if that is a comment. */
  readonly length: number;
}

/** Reads the comment in the first line of `text`. A comment for people is no fault, but one that is meant as settings has to be right. */
function readHeader(text: string, origin: string): Header {
  const [line = '', said = ''] = /^[ \t]*\{\{~?!(?:--)?([^\n]*?)(?:--)?~?\}\}(?:[ \t]*(?:\r?\n|$))?/.exec(text) ?? [];
  const comment = said.trim();
  const words = comment.split(/[\s,]+/).filter((word) => word !== '');
  const isHeader = isMeantAsSettings(comment) || (words.length > 0 && words.every((word) => setting.test(word)));
  const settings = new Map(isHeader ? words.map((word) => settingOf(word, origin)) : []);
  const mode = settings.get('mode');
  const warning = `${origin}:1: "${comment}" is only a comment and sets nothing: correct it, or begin it with "note:"`;
  return {
    warning: !isHeader && resemblesSettings(words) ? warning : undefined,
    length: line.length,
    isPlain: settings.has('plain'),
    isCrlf: settings.has('crlf'),
    isSymlink: settings.has('symlink'),
    mode: mode === undefined ? undefined : Number.parseInt(mode, 8),
    owner: account(settings.get('owner')),
    group: account(settings.get('group')),
  };
}

/**
 * Tells settings with a typing error from a note for people that begins like them, such as `owner=Ms Brook, room 12`. Anything like permission bits
 * counts as a setting, because they guard secrets. An owner that is mistaken for a note leaves the file to root, which opens it to nobody.
 */
function isMeantAsSettings(comment: string): boolean {
  if (!/^(?:mode|owner|group)\s*=/i.test(comment)) return false;
  const words = comment.replace(/\s*=\s*/g, '=').match(/[^\s,]+/g) ?? [];
  if (words.some((word) => /^mode=/i.test(word) && !modeInWords.test(word))) return true;
  return words.filter((word) => setting.test(word)).length > 1 || words.every((word) => setting.test(word) || likeSetting.test(word));
}

/** Returns true for a valid `key=value` with at most two other words, such as `owner=munge plian`. */
function resemblesSettings(words: readonly string[]): boolean {
  const others = words.filter((word) => !setting.test(word));
  return others.length <= 2 && words[0]?.endsWith(':') === false && words.some((word) => word.includes('=') && setting.test(word));
}

/** A mode that is a word, such as `mode=kiosk`, and not the letters of ls(1). */
const modeInWords = /^mode=(?![rwxst-]+$)[a-z][a-z_-]+$/i;
/** A mistyped key or account, such as `grup=munge` or `owner=munge:munge`. */
const likeSetting = /^(?!mode=)[a-z]+=[\w.:$-]*$/i;

/** User and group names as useradd(8) of any distribution makes them, and numbers. */
const setting = /^(?:(mode)=(0?[0-7]{3,4})|(owner|group)=([a-z0-9_][a-z0-9_.-]*\$?)|(symlink|plain|crlf))$/i;

/** Returns true for a name that can stand behind `owner=` and is no number. */
export function isAccountName(name: string): boolean {
  return setting.test(`owner=${name}`) && !/^\d+$/.test(name);
}

function settingOf(word: string, origin: string): readonly [string, string] {
  const [, mode, bits, whose, name, kind] = setting.exec(word) ?? [];
  const key = mode ?? whose ?? kind;
  const isNumber = /^\d+$/.test(name ?? '');
  if (key !== undefined && !(isNumber && Number(name) > lastUserId)) return [key.toLowerCase(), bits ?? name ?? ''];
  throw new FarmError(
    'overlay.header',
    `${origin}:1: ${word} says neither mode, owner nor group`,
    'write it like this: {{!-- mode=0640 owner=munge group=munge --}}',
  );
}

/** The next number means "no change" to chown(2). */
const lastUserId = 2 ** 32 - 2;

function account(said = '0'): Account {
  return /^\d+$/.test(said) ? Number(said) : said === 'root' ? 0 : said;
}
