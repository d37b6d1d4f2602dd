// Limits concurrent outgoing calls, per peer and in total, and queues the rest.

interface CallLimits {
  readonly underWay: number;
  readonly underWayPerPeer: number;
  readonly waitingPerPeer: number;
}

interface Peer {
  underWay: number;
  readonly waiting: (() => void)[];
}

export class CallLimiter {
  private readonly limits: CallLimits;
  private readonly peers = new Map<string, Peer>();
  private inFlight = 0;

  constructor(limits: CallLimits) {
    this.limits = limits;
  }

  /** Runs `work`, which must not reject, when a slot is free. Returns undefined if the peer's queue is full. */
  take<Result>(name: string, work: () => Promise<Result>): Promise<Result> | undefined {
    const peer = this.peers.get(name) ?? { underWay: 0, waiting: [] };
    if (peer.waiting.length >= this.limits.waitingPerPeer) return undefined;
    this.peers.set(name, peer);
    return new Promise((resolve) => {
      peer.waiting.push(() => {
        peer.underWay += 1;
        this.inFlight += 1;
        void work().then((result) => {
          peer.underWay -= 1;
          this.inFlight -= 1;
          if (peer.underWay === 0 && peer.waiting.length === 0) this.peers.delete(name);
          resolve(result);
          this.next();
        });
      });
      this.next();
    });
  }

  /** Starts queued calls round-robin, so an unresponsive peer delays only its own. */
  private next(): void {
    for (const [name, peer] of this.peers) {
      if (this.inFlight >= this.limits.underWay) return;
      if (peer.underWay >= this.limits.underWayPerPeer) continue;
      const start = peer.waiting.shift();
      if (start === undefined) continue;
      this.peers.delete(name);
      this.peers.set(name, peer);
      start();
    }
  }
}
