// The TLS PSK identity (RFC 8446 4.2.11), which names both nodes of a connection. It is sent in cleartext.
import { hmac } from '../../base/secrets.ts';
import { linkKey } from '../key.ts';
import { maxNodeId } from '../map/map-entry.ts';

/** The server's pseudo node id. It may open only streams whose purpose is meant for it. */
export const serverId = 0;

export interface LinkIdentity {
  readonly from: number;
  readonly to: number;
  /** Identifies the farm key in use, since there are two during key rotation. */
  readonly key: string;
}

export function formatIdentity({ from, to, key }: LinkIdentity): string {
  return `farm ${from} ${to} ${key}`;
}

export function parseIdentity(text: string): LinkIdentity | undefined {
  const [, from, to, key] = /^farm (\d{1,5}) (\d{1,5}) ([0-9a-f]{16})$/.exec(text) ?? [];
  if (from === undefined || to === undefined || key === undefined) return undefined;
  const isNode = (id: number) => id >= 1 && id <= maxNodeId;
  return (isNode(Number(from)) || Number(from) === serverId) && isNode(Number(to))
    ? { from: Number(from), to: Number(to), key }
    : undefined;
}

/** Returns an identifier that reveals nothing about the key. */
export function keyName(farmKey: Buffer): string {
  return hmac(linkKey(farmKey), 'name').toString('hex').slice(0, 16);
}

/**
 * Returns the pre-shared key, or undefined to reject the caller. The identity must name the node mapped to the caller's
 * address, this node and a current key.
 */
export function pskForCaller(
  identity: LinkIdentity | undefined,
  self: number,
  nodeAtAddress: number | undefined,
  farmKeys: readonly Buffer[],
): Buffer | undefined {
  if (identity === undefined || identity.to !== self || identity.from !== nodeAtAddress || identity.from === self)
    return undefined;
  const farmKey = farmKeys.find((key) => keyName(key) === identity.key);
  return farmKey === undefined ? undefined : linkKey(farmKey);
}
