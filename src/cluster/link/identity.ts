// Names the two nodes of a connection, in the identity of TLS' pre-shared key (RFC 8446 4.2.11).
// Everybody on the way can read the identity.
import { createHmac } from 'node:crypto';
import { linkKey } from '../key.ts';
import { nodeIdMax } from '../map/map.ts';

/** Number of the farm's server, which is not a node. The server may open streams for its own purposes only. */
export const serverId = 0;

export interface LinkIdentity {
  readonly from: number;
  readonly to: number;
  /** Name of one of the farm's keys: there are two while keys are rotated. */
  readonly key: string;
}

export function formatIdentity({ from, to, key }: LinkIdentity): string {
  return `farm ${from} ${to} ${key}`;
}

export function parseIdentity(text: string): LinkIdentity | undefined {
  const [, from, to, key] = /^farm (\d{1,5}) (\d{1,5}) ([0-9a-f]{16})$/.exec(text) ?? [];
  if (from === undefined || to === undefined || key === undefined) return undefined;
  const isNode = (id: number) => id >= 1 && id <= nodeIdMax;
  return (isNode(Number(from)) || Number(from) === serverId) && isNode(Number(to)) ? { from: Number(from), to: Number(to), key } : undefined;
}

/** Returns a name for a farm key, which tells nothing about the key. */
export function keyName(farmKey: Buffer): string {
  return createHmac('sha256', linkKey(farmKey)).update('name').digest('hex').slice(0, 16);
}

/**
 * Returns the pre-shared key for a caller that may connect, and undefined for any other. The identity must name the node that the map has at the caller's
 * address (`at`), this node (`self`), and a key in force.
 */
export function admitted(identity: LinkIdentity | undefined, self: number, at: number | undefined, farmKeys: readonly Buffer[]): Buffer | undefined {
  if (identity === undefined || identity.to !== self || identity.from !== at || identity.from === self) return undefined;
  const farmKey = farmKeys.find((key) => keyName(key) === identity.key);
  return farmKey === undefined ? undefined : linkKey(farmKey);
}
