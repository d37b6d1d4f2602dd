// Determines the client address behind an nginx reverse proxy. Forwarding headers are trusted only with the secret from
// the generated configuration.
import { type Ipv4, ipv4FromPeer, isLoopback, parseIpv4 } from '../../base/addresses.ts';
import { hmac, isSameSecret } from '../../base/secrets.ts';

/** Carries the secret. nginx sets it on every proxied request, overwriting the client's value. */
export const proxyHeader = 'X-Farm-Proxy';

/** Derives the proxy secret, so that the nginx configuration does not reveal the farm key. */
export function proxySecret(farmKey: Buffer): string {
  return hmac(farmKey, 'http proxy').toString('hex');
}

export type RequestOrigin =
  | { readonly kind: 'peer'; readonly client: Ipv4 | undefined }
  | { readonly kind: 'forwarded'; readonly client: Ipv4 }
  /** The proxy sent no valid client address. */
  | { readonly kind: 'unnamed' };

/**
 * Returns the X-Forwarded-For address for a loopback request with the right secret, otherwise `peer`. Without `secret`,
 * no proxy is trusted.
 */
export function originOf(
  peer: string | undefined,
  headers: Readonly<Record<string, string | readonly string[] | undefined>>,
  secret: string | undefined,
): RequestOrigin {
  const client = ipv4FromPeer(peer ?? '');
  const presentedSecret = headers[proxyHeader.toLowerCase()];
  if (
    secret === undefined ||
    typeof presentedSecret !== 'string' ||
    !isLoopback(client) ||
    !isSameSecret(presentedSecret, secret)
  )
    return { kind: 'peer', client };
  const forwarded = headers['x-forwarded-for'];
  const named = typeof forwarded === 'string' ? parseIpv4(forwarded) : undefined;
  return named === undefined ? { kind: 'unnamed' } : { kind: 'forwarded', client: named };
}
