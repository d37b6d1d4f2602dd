// Decodes text so that invalid UTF-8, such as a Latin-1 comment, survives being written back.
import { isUtf8 } from 'node:buffer';

/** Invalid bytes map to lone surrogates, which valid UTF-8 cannot contain (as in PEP 383). */
const surrogateBase = 0xdc00;

/** In bytes decoded as Latin-1, matches a valid UTF-8 sequence (RFC 3629, section 4) or one invalid byte. */
const sequence =
  /([\0-\x7f]+|[\xc2-\xdf][\x80-\xbf]|\xe0[\xa0-\xbf][\x80-\xbf]|[\xe1-\xec\xee\xef][\x80-\xbf]{2}|\xed[\x80-\x9f][\x80-\xbf]|\xf0[\x90-\xbf][\x80-\xbf]{2}|[\xf1-\xf3][\x80-\xbf]{3}|\xf4[\x80-\x8f][\x80-\xbf]{2})|[\x80-\xff]/g;

export function decodeLossless(bytes: Buffer): string {
  if (isUtf8(bytes)) return bytes.toString('utf8');
  return bytes
    .toString('latin1')
    .replace(sequence, (found, whole?: string) =>
      whole === undefined
        ? String.fromCharCode(surrogateBase + found.charCodeAt(0))
        : Buffer.from(whole, 'latin1').toString('utf8'),
    );
}

/** Inverse of `decodeLossless`; the text may have been edited. */
export function encodeLossless(text: string): Buffer {
  const parts = text.split(/([\udc80-\udcff])/u);
  return Buffer.concat(
    parts.map((part, index) =>
      index % 2 === 0 ? Buffer.from(part) : Buffer.from([part.charCodeAt(0) - surrogateBase]),
    ),
  );
}
