// Falls back to broadcast for clients that retransmit after a unicast reply (RFC 2131 4.1).
import { LRUCache } from 'lru-cache';
import type { Route } from './route.ts';

/**
 * A repeat within this time means that the reply was missed. Clients retransmit after 4, 8, 16 and 32 s (RFC 2131 4.1).
 */
const retransmitWindowMs = 60_000;
/** The most clients that are remembered, at about 100 bytes each. The oldest are evicted. */
const maxClients = 8_192;

interface LastReply {
  readonly messageType: string;
  readonly at: number;
  readonly needsBroadcast: boolean;
}

export class BroadcastFallback {
  /** Keyed by hardware address. */
  private readonly clients = new LRUCache<string, LastReply>({ max: maxClients });

  /**
   * Switches a client to broadcast for a minute once it repeats a message. Renewals are exempt, since the client may be
   * behind a router.
   */
  route(route: Route, client: string, messageType: string, now: number): Route {
    const isUnicast = route.kind === 'unconfigured' || (route.kind === 'unicast' && messageType === 'DISCOVER');
    if (!isUnicast) return route;
    const last = this.clients.peek(client);
    const needsBroadcast =
      last !== undefined &&
      now - last.at < retransmitWindowMs &&
      (last.needsBroadcast || last.messageType === messageType);
    this.clients.set(client, { messageType, at: now, needsBroadcast });
    return needsBroadcast ? { kind: 'broadcast' } : route;
  }
}
