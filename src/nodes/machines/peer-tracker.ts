// Tells a node which others have an image's file or are getting it (image/boot-pack/peers.c).
import { randomInt } from 'node:crypto';
import type { Ipv4 } from '../../base/addresses.ts';
import type { Clock } from '../../base/clock.ts';

/** The silence after which a peer is forgotten. Nodes announce themselves every minute. */
const peerTimeoutMs = 150_000;

/** The nodes that came just before have bandwidth to spare. Random ones lead out of a part of the room that is off. */
const nearestPeers = 4;
const randomPeers = 4;

export interface PeerList {
  /** The number of nodes that came earlier. */
  readonly rank: number;
  readonly peers: readonly Ipv4[];
}

export class PeerTracker {
  private readonly clock: Clock;
  /** The peers, in order of arrival. A node serves one file. */
  private readonly peers = new Map<Ipv4, { readonly swarm: string; readonly seenAt: number }>();

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Adds the node to the peers of `swarm`, a file on one network, and returns some that came earlier. */
  announce(swarm: string, address: Ipv4): PeerList {
    const now = this.clock.now();
    if (this.peers.get(address)?.swarm !== swarm) this.forget(address);
    this.peers.set(address, { swarm, seenAt: now });
    const earlier: Ipv4[] = [];
    for (const [other, peer] of this.peers) {
      if (other === address) break;
      if (now - peer.seenAt > peerTimeoutMs) this.forget(other);
      else if (peer.swarm === swarm) earlier.push(other);
    }
    const rank = earlier.length;
    const peers = earlier.splice(-nearestPeers);
    for (let count = 0; count < randomPeers && earlier.length > 0; count++)
      peers.push(...earlier.splice(randomInt(earlier.length), 1));
    return { rank, peers };
  }

  /** Returns true if a node other than `address` has the file or is getting it. */
  hasOthers(swarm: string, address: Ipv4): boolean {
    const now = this.clock.now();
    for (const [other, peer] of this.peers)
      if (other !== address && peer.swarm === swarm && now - peer.seenAt <= peerTimeoutMs) return true;
    return false;
  }

  /** A node that boots has lost its file. */
  forget(address: Ipv4): void {
    this.peers.delete(address);
  }
}
