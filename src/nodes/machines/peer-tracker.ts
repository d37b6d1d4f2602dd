// Tells a node with which others it shares the pieces of an image's file (image/boot-pack/tracker.c).
import type { Ipv4 } from '../../base/addresses.ts';
import type { Clock } from '../../base/clock.ts';

/** The silence after which a peer is forgotten. Nodes announce themselves every minute. */
const peerTimeoutMs = 150_000;

/** The most nodes in a group. Each is connected to all the others, and the server sends a piece once for each group. */
const groupSize = 64;

export interface PeerList {
  /** The number of nodes in the group that came earlier. */
  readonly rank: number;
  /** The earlier nodes, the latest first, and then the later ones. */
  readonly peers: readonly Ipv4[];
}

interface Group {
  readonly swarm: string;
  /** The time of each member's last announcement, in order of arrival. */
  readonly members: Map<Ipv4, number>;
}

export class PeerTracker {
  private readonly clock: Clock;
  private readonly groups = new Set<Group>();
  /** A node serves one file, and so is in one group. */
  private readonly groupOf = new Map<Ipv4, Group>();

  /** `clock` is steady. */
  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Adds the node to a group of `swarm`, a file on one network, and returns the other members. */
  announce(swarm: string, address: Ipv4): PeerList {
    if (this.groupOf.get(address)?.swarm !== swarm) this.forget(address);
    const group = this.groupOf.get(address) ??
      this.groupsOf(swarm).find(({ members }) => members.size < groupSize) ?? { swarm, members: new Map() };
    group.members.set(address, this.clock.now());
    this.groups.add(group);
    this.groupOf.set(address, group);
    this.forgetSilent(group);
    const members = [...group.members.keys()];
    const rank = members.indexOf(address);
    return { rank, peers: [...members.slice(0, rank).reverse(), ...members.slice(rank + 1)] };
  }

  /** Returns true if a node other than `address` has the file or is getting it. */
  hasOthers(swarm: string, address: Ipv4): boolean {
    return this.groupsOf(swarm).some(({ members }) => members.keys().some((member) => member !== address));
  }

  /** A node that boots has lost its file. */
  forget(address: Ipv4): void {
    const group = this.groupOf.get(address);
    this.groupOf.delete(address);
    if (group?.members.delete(address) && group.members.size === 0) this.groups.delete(group);
  }

  private groupsOf(swarm: string): readonly Group[] {
    const groups = [...this.groups].filter((group) => group.swarm === swarm);
    for (const group of groups) this.forgetSilent(group);
    return groups;
  }

  private forgetSilent({ members }: Group): void {
    const now = this.clock.now();
    for (const [address, seenAt] of members) if (now - seenAt > peerTimeoutMs) this.forget(address);
  }
}
