// The seal of one node, with the server's real answers but without HTTP or tunnels.
import { Logins } from '../../src/agent/sealed/logins.ts';
import { PairKeyCache } from '../../src/agent/sealed/pair-key-cache.ts';
import { FarmError } from '../../src/base/errors.ts';
import type { Log } from '../../src/base/log.ts';
import { type Login, loginsPath } from '../../src/cluster/messages/server/peers.ts';
import { pairKeysOf } from '../../src/features/sealed/peers.ts';

export interface SealState {
  /** The tunnel key of each node that has booted, by id. */
  boots: Record<number, string>;
  logins: Record<number, readonly Login[]>;
  /** Default: none. */
  trusted?: 'all' | readonly number[];
  isDown?: boolean;
}

const secret = Buffer.from('the secret of the server');

export function sealOf(self: number, state: () => SealState, log: Log, now?: () => number) {
  async function ask(path: string): Promise<string> {
    const { pathname, searchParams } = new URL(path, 'http://server');
    const { boots, logins, trusted = [], isDown } = state();
    const key = boots[self];
    if (isDown === true || key === undefined) throw new FarmError('sealed.server', 'the server cannot be asked');
    if (pathname === loginsPath) return JSON.stringify({ logins: logins[Number(searchParams.get('id'))] ?? [] });
    const all = Object.entries(boots).map(([id, each]) => ({ id: Number(id), key: each }));
    return JSON.stringify(pairKeysOf(secret, { id: self, key }, all, trusted, searchParams.get('known') ?? ''));
  }
  return { keys: new PairKeyCache(ask, log), logins: new Logins(ask, now) };
}
