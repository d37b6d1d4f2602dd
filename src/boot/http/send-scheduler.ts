// Schedules HTTP writes so that DHCP requests never wait long for the event loop.

/** Bytes written per event loop iteration: 0.5 ms of copying. */
const turnBytes = 1_048_576;

/** Limit for all downloads together. All full sockets may drain in one loop iteration: 5 ms of copying. */
const maxInFlightBytes = 33_554_432;

/** The most bytes in one write. Larger writes would save no CPU time; smaller ones would cost more. */
const maxWriteBytes = 1_048_576;
const minWriteBytes = 65_536;

/**
 * A FIFO of senders that yields to the event loop between turns. Otherwise a fast socket would monopolize the loop; 64
 * of them block it for half a second.
 */
export class SendScheduler {
  private senders = 0;
  private waiting: ((bytes: number) => void)[] = [];
  private isScheduled = false;
  private isGivingWay = false;

  enter(): void {
    this.senders += 1;
  }

  leave(): void {
    this.senders -= 1;
  }

  /** Shortens the next turn to one small write, in favour of new requests. */
  yieldToDhcp(): void {
    this.isGivingWay = true;
  }

  /** Bytes that one download may currently have in flight. */
  get share(): number {
    return Math.max(minWriteBytes, Math.min(maxWriteBytes, Math.floor(maxInFlightBytes / Math.max(1, this.senders))));
  }

  /** Waits for the caller's turn and returns how many bytes it may send. */
  next(): Promise<number> {
    return new Promise((resolve) => {
      this.waiting.push(resolve);
      if (this.isScheduled) return;
      this.isScheduled = true;
      setImmediate(() => this.turn());
    });
  }

  private turn(): void {
    const share = this.isGivingWay ? minWriteBytes : this.share;
    const now = this.waiting.slice(0, this.isGivingWay ? 1 : Math.max(1, Math.floor(turnBytes / share)));
    this.isGivingWay = false;
    this.waiting = this.waiting.slice(now.length);
    for (const resolve of now) resolve(share);
    this.isScheduled = this.waiting.length > 0;
    if (this.isScheduled) setImmediate(() => this.turn());
  }
}
