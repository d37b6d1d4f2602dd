// The pair keys and logins of an agent's peers, in a sealed farm.
import type { Log } from '../../base/log.ts';
import { serverClient } from './ask-server.ts';
import { Logins } from './logins.ts';
import { PairKeyCache } from './pair-key-cache.ts';

export interface NodeSeal {
  readonly keys: PairKeyCache;
  readonly logins: Logins;
}

export function openNodeSeal(server: string, port: number, log: Log): NodeSeal {
  const ask = serverClient(server, port);
  return { keys: new PairKeyCache(ask, log), logins: new Logins(ask) };
}
