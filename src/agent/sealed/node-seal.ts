// What an agent of a sealed farm knows about its peers. An unsealed farm has none of it.
import type { Log } from '../../base/log.ts';
import { serverAsker } from './ask-server.ts';
import { Logins } from './logins.ts';
import { PairKeyCache } from './pair-key-cache.ts';

export interface NodeSeal {
  readonly keys: PairKeyCache;
  readonly logins: Logins;
}

export function openNodeSeal(server: string, port: number, log: Log): NodeSeal {
  const ask = serverAsker(server, port);
  return { keys: new PairKeyCache(ask, log), logins: new Logins(ask) };
}
