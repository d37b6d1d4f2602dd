// Finds out who asks the API: by which way, from which origin, and with which token. Pure.
import { isLoopback } from '../boot/http/forwarded.ts';
import type { HttpRequest } from '../boot/http/server.ts';
import type { Farm } from '../farm/config/farm.ts';

type Asked = Pick<HttpRequest, 'client' | 'headers' | 'isEncrypted'>;

/** Returns true if nobody in the network can read the request: it came by HTTPS, or from the server itself. */
export function isPrivate({ client, isEncrypted }: Asked, { networks }: Pick<Farm, 'networks'>): boolean {
  return isEncrypted || client === undefined || isLoopback(client) || networks.some(({ server }) => server === client);
}

/** Returns true if a browser makes the request for a page of another origin. Programs send neither header (Fetch Standard 3.2, Fetch Metadata 2.3). */
export function isCrossOrigin({ headers }: Asked): boolean {
  const { origin, host, 'sec-fetch-site': site = 'none' } = headers;
  if (site !== 'none' && site !== 'same-origin') return true;
  return origin !== undefined && origin !== `http://${host}` && origin !== `https://${host}`;
}

/** Returns the token of `Authorization: Bearer` (RFC 6750 2.1), or else that of the cookie. */
export function tokenOf({ headers }: Asked, farm: string): string | undefined {
  const [, bearer] = /^Bearer +(\S+)$/i.exec(headers.authorization ?? '') ?? [];
  const prefix = `${cookieName(farm)}=`;
  const cookie = headers.cookie?.split(/; */).find((each) => each.startsWith(prefix));
  return bearer ?? cookie?.slice(prefix.length);
}

/** Returns the value of Set-Cookie for a cookie that scripts cannot read and other sites cannot send. With 0 seconds the browser forgets it. */
export function cookie({ isEncrypted }: Asked, farm: string, token: string, seconds: number): string {
  return `${cookieName(farm)}=${token}; Path=/api/; Max-Age=${seconds}; HttpOnly; SameSite=Strict${isEncrypted ? '; Secure' : ''}`;
}

/** Cookies know no ports: the name keeps apart the pages of several farms on 127.0.0.1. */
function cookieName(farm: string): string {
  return `farm-${farm}`;
}
