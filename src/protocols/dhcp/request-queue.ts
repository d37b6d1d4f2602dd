// Queues pending DHCP requests and sheds load. Dropped requests are never decoded.

/**
 * New requests are dropped once the oldest has waited this long. Below the shortest client retry interval (iPXE: 1 s).
 */
export const maxQueueDelayMs = 300;

/** A shorter queue is never overloaded: it holds a room of 2,000 PCs, which have few retries and should wait in order. */
export const overloadQueueLength = 2_048;

/** Limits memory (up to 1.5 kB per request), since `maxQueueDelayMs` has no effect while the event loop is blocked. */
export const maxQueueLength = 4_096;

/** Every nth reply goes to a new exchange, so that renewals cannot starve new machines. */
const newExchangePeriod = 8;

export interface QueuedRequest<From> {
  readonly datagram: Buffer;
  readonly from: From;
  /** Monotonic arrival time in milliseconds. */
  readonly at: number;
}

/** `repeated`: a retransmission of a request that is still queued. */
export type Admission = 'waiting' | 'repeated' | 'overload';

/**
 * Queues DISCOVER and BOOTP separately from other messages. Those others have priority, which maximizes completed
 * exchanges under overload.
 */
export class RequestQueue<From> {
  private readonly inProgress = new Queue<From>();
  private readonly newExchanges = new Queue<From>();
  private served = 0;

  get size(): number {
    return this.inProgress.size + this.newExchanges.size;
  }

  /** Queues a request or returns why it was dropped. `now` is monotonic, in milliseconds. */
  admit(datagram: Buffer, from: From, now: number): Admission {
    const type = messageType(datagram);
    const queue = type <= discover ? this.newExchanges : this.inProgress;
    const { size, oldest } = queue;
    const isLate = oldest !== undefined && now - oldest.at >= maxQueueDelayMs;
    if (size >= maxQueueLength || (isLate && size >= overloadQueueLength)) return 'overload';
    return queue.push(keyOf(datagram, type), { datagram, from, at: now }) ? 'waiting' : 'repeated';
  }

  next(): QueuedRequest<From> | undefined {
    this.served = (this.served + 1) % newExchangePeriod;
    const [first, second] =
      this.served === 0 ? [this.newExchanges, this.inProgress] : [this.inProgress, this.newExchanges];
    return first.shift() ?? second.shift();
  }
}

const optionsAt = 240;
const pad = 0;
const end = 255;
const messageTypeOption = 53;
const discover = 1;

/** Peeks at option 53, which clients send first; 0 for BOOTP or garbage. The decoder validates it later. */
function messageType(datagram: Buffer): number {
  for (let at = optionsAt; at + 2 < datagram.length;) {
    const code = datagram[at];
    if (code === messageTypeOption) return datagram[at + 2] ?? 0;
    if (code === end) return 0;
    at += code === pad ? 1 : 2 + (datagram[at + 1] ?? 0);
  }
  return 0;
}

/** Identifies retransmissions by giaddr, chaddr, xid and type, ignoring `secs`. */
function keyOf(datagram: Buffer, type: number): string {
  return `${datagram.toString('latin1', 24, 44)}${datagram.toString('latin1', 4, 8)}${type}`;
}

/** A FIFO with unique keys. */
class Queue<From> {
  private readonly keys = new Set<string>();
  private entries: (readonly [key: string, arrived: QueuedRequest<From>])[] = [];
  private head = 0;

  get size(): number {
    return this.keys.size;
  }

  get oldest(): QueuedRequest<From> | undefined {
    return this.entries[this.head]?.[1];
  }

  /** Returns false if the queue holds the key already. */
  push(key: string, arrived: QueuedRequest<From>): boolean {
    if (this.keys.has(key)) return false;
    this.keys.add(key);
    this.entries.push([key, arrived]);
    return true;
  }

  shift(): QueuedRequest<From> | undefined {
    const entry = this.entries[this.head];
    if (entry === undefined) return undefined;
    this.keys.delete(entry[0]);
    this.head++;
    if (this.head === this.entries.length || this.head === maxQueueLength) {
      this.entries = this.entries.slice(this.head);
      this.head = 0;
    }
    return entry[1];
  }
}
