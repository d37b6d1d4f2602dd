// Reads the path and the query of an HTTP request line (RFC 9112 3.2).

export interface RequestTarget {
  /** Percent-decoded absolute path without `.`, `..` or doubled slashes. A trailing slash is preserved. */
  readonly path: string;
  readonly query: URLSearchParams;
}

const utf8 = new TextDecoder('utf-8', { fatal: true });

/**
 * Returns undefined for `*`, NUL, invalid UTF-8 or a path that escapes the root. Collapses `//`, because UEFI clients
 * do not follow redirects. A `%` without two hex digits is literal.
 */
export function requestTarget(url: string): RequestTarget | undefined {
  const local = url.replace(/^https?:\/\/[^/?#]*/i, ''); // servers must accept the absolute form (RFC 9112 3.2.2)
  const [wanted = ''] = local.split('#', 1);
  const mark = wanted.indexOf('?');
  const encoded = mark === -1 ? wanted : wanted.slice(0, mark);
  const query = new URLSearchParams(mark === -1 ? '' : wanted.slice(mark + 1));
  if (encoded === '' ? local === url : !encoded.startsWith('/')) return undefined;
  const path = decoded(encoded);
  if (path === undefined || path.includes('\0')) return undefined;
  const parts: string[] = [];
  for (const part of path.split('/')) {
    if (part === '..') {
      if (parts.pop() === undefined) return undefined;
    } else if (part !== '' && part !== '.') {
      parts.push(part);
    }
  }
  const tail = parts.length > 0 && /\/\.{0,2}$/.test(path) ? '/' : '';
  return { path: `/${parts.join('/')}${tail}`, query };
}

/**
 * Decodes a path. Node hands over each byte of the request line as a character; some clients send UTF-8 without
 * encoding it.
 */
function decoded(text: string): string | undefined {
  const bytes = text.replace(/%([0-9a-f]{2})/gi, (_, digits: string) =>
    String.fromCharCode(Number.parseInt(digits, 16)),
  );
  try {
    return utf8.decode(Buffer.from(bytes, 'latin1'));
  } catch {
    return undefined; // invalid UTF-8
  }
}
