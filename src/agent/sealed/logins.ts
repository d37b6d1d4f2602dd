// Asks the server who is logged in on a node. A node's own word never counts.

import { FarmError } from '../../base/errors.ts';
import { readJson } from '../../base/json/read.ts';
import { type Login, loginsPath, readLogins } from '../../cluster/messages/server/peers.ts';
import { isUserId } from '../../cluster/user-ids.ts';
import type { FetchFromServer } from './server-client.ts';

/** A login or logout takes up to this long to count. A shorter time costs the server more requests. */
export const loginsCacheMs = 2000;

interface CachedLogins {
  /** Infinite while the request is pending. */
  expiresAt: number;
  readonly logins: Promise<readonly Login[]>;
}

export class Logins {
  private readonly fetchText: FetchFromServer;
  private readonly now: () => number;
  private readonly cached = new Map<number, CachedLogins>();

  constructor(fetchText: FetchFromServer, now = () => performance.now()) {
    this.fetchText = fetchText;
    this.now = now;
  }

  /** Throws `FarmError` `sealed.login` unless the user is logged in on the node, or `sealed.server`. */
  async require(node: number, uid: number): Promise<Login> {
    const login = isUserId(uid) ? (await this.on(node)).find((each) => each.uid === uid) : undefined;
    if (login !== undefined) return login;
    throw new FarmError(
      'sealed.login',
      `the farm is sealed, and uid ${uid} is not a user who is logged in on node ${node}`,
      'log in there as a user of farm.yaml or of the directory',
    );
  }

  /** Failures are cached too, so that a server that is down is not asked for every call. */
  private on(node: number): Promise<readonly Login[]> {
    const known = this.cached.get(node);
    if (known !== undefined && this.now() < known.expiresAt) return known.logins;
    const fresh: CachedLogins = {
      expiresAt: Number.POSITIVE_INFINITY,
      logins: this.fetchText(`${loginsPath}?id=${node}`)
        .then((body) => readJson(body, readLogins).logins)
        .finally(() => {
          fresh.expiresAt = this.now() + loginsCacheMs;
        }),
    };
    this.cached.set(node, fresh);
    return fresh.logins;
  }
}
