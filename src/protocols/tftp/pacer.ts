// Limits TFTP packets per event loop iteration, so that other services, especially DHCP, stay responsive.

/** The packets in one turn, which take about 1 ms at 10 microseconds each. */
const packetsPerTurn = 100;
/** A turn that gives way. Not zero, so that a flood of requests cannot stop the transfers. */
const packetsPerShortTurn = 16;
/** Larger packets count as several, because IP fragments them. */
const bytesPerPacket = 4096;
/** Round-robin quantum per transfer. */
const packetsPerShare = 16;

/** Sends one packet and returns its size, or 0 if there is nothing to send. */
export type Pump = () => number;

export interface Pacer {
  /** Calls `pump` until it returns 0, across iterations if needed. Ignores a pump that is already queued. */
  run(pump: Pump): void;
  /**
   * Shortens the next turn in favour of new requests. A client soon gives up without a first reply, but not when its
   * transfer is slow.
   */
  yieldToRequests(): void;
}

export function pacer(): Pacer {
  const queue = new Set<Pump>();
  let left = packetsPerTurn;
  let isScheduled = false;
  let isYielding = false;

  /** Sends at most `packets` packets. Returns true if the pump has more to send. */
  function share(pump: Pump, packets: number): boolean {
    for (let sent = 0; sent < packets && left > 0;) {
      const bytes = pump();
      if (bytes === 0) return false;
      const cost = 1 + Math.floor(bytes / bytesPerPacket);
      sent += cost;
      left -= cost;
    }
    return true;
  }

  function nextTurn(): void {
    isScheduled = false;
    left = isYielding ? packetsPerShortTurn : packetsPerTurn;
    isYielding = false;
    while (left > 0) {
      const [first] = queue;
      if (first === undefined) break;
      queue.delete(first);
      if (share(first, packetsPerShare)) queue.add(first);
    }
    if (left <= 0) endTurn();
  }

  function endTurn(): void {
    if (isScheduled) return;
    isScheduled = true;
    setImmediate(nextTurn);
  }

  return {
    run(pump) {
      if (queue.has(pump)) return;
      if (share(pump, packetsPerTurn)) queue.add(pump);
      if (left <= 0) endTurn();
    },
    yieldToRequests() {
      isYielding = true;
    },
  };
}
