// Multiplexes NFS calls over the link between two agents. Each record (RFC 5531 11) holds a request number and a
// message.
import type { Duplex } from 'node:stream';
import { ByteWriter } from '../../base/bytes.ts';
import { errorMessage, FarmError, WireError } from '../../base/errors.ts';
import { lastFragment, RecordReader } from '../../protocols/rpc/record.ts';

/** Fits a WRITE, a READ reply or the largest listing, with headers. */
const maxRecordBytes = 1024 * 1024 + 4096 + 4;

/** The most calls in flight on a stream. Each may hold two copies of a full record in memory. */
const maxInFlight = 8;

const reconnectDelayMs = 200;

/** Smaller messages are copied after their header, which is cheaper than a second TLS record. */
const maxCopyBytes = 16 * 1024;

function send(stream: Duplex, number: number, message: Buffer): boolean {
  const header = new ByteWriter(message.length <= maxCopyBytes ? message.length + 8 : 8);
  header.u32((lastFragment | (message.length + 4)) >>> 0);
  header.u32(number);
  if (message.length <= maxCopyBytes) {
    header.put(message);
    return stream.write(header.bytes());
  }
  stream.cork();
  stream.write(header.bytes());
  const canWriteMore = stream.write(message);
  stream.uncork();
  return canWriteMore;
}

/** Calls `onMessage` for each record. Pauses while `full` returns true; call `pump` to resume. */
function onMessages(
  stream: Duplex,
  onMessage: (number: number, message: Buffer) => void,
  full: () => boolean,
): { readonly pump: () => void } {
  const records = new RecordReader(maxRecordBytes);
  const pump = () => {
    try {
      while (!full() && !stream.destroyed) {
        const record = records.next();
        if (record === undefined) {
          stream.resume();
          return;
        }
        if (record.length < 4) throw new WireError('mfs.record', 0, 'a record without a number');
        onMessage(record.readUInt32BE(0), record.subarray(4));
      }
      stream.pause();
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      stream.destroy();
    }
  };
  stream.on('data', (chunk: Buffer) => {
    records.push(chunk);
    pump();
  });
  stream.resume(); // the stream may have been paused before it was handed over
  return { pump };
}

/** Serves calls on a stream. An empty message requests the root handle. */
export function serveCalls(stream: Duplex, answer: (message: Buffer) => Promise<Buffer>): void {
  let inFlight = 0;
  stream.on('error', () => stream.destroy()); // the peer disconnected; 'close' follows
  stream.on('end', () => stream.end());
  const full = () => inFlight >= maxInFlight || stream.writableNeedDrain;
  const { pump } = onMessages(
    stream,
    (number, message) => {
      inFlight += 1;
      answer(message).then(
        (reply) => {
          inFlight -= 1;
          if (!stream.destroyed) send(stream, number, reply);
          pump();
        },
        () => stream.destroy(), // the client retransmits on a new stream
      );
    },
    full,
  );
  stream.on('drain', pump);
}

interface PendingCall {
  readonly message: Buffer;
  /** The stream on which the call was last sent. */
  stream: Duplex | undefined;
  readonly settle: (reply: Buffer) => void;
  readonly refuse: (error: unknown) => void;
  readonly timer: NodeJS.Timeout;
}

/** Times in milliseconds. */
interface Timeouts {
  /** Reply timeout. */
  readonly call: number;
  /**
   * After this long without any reply, calls beyond `maxInFlight` are rejected, so that they do not starve calls to
   * other nodes.
   */
  readonly silence: number;
}

/**
 * Client for another node's files; connects on first use. After a reconnect, pending calls are retransmitted byte for
 * byte, so that the peer's reply cache executes each once.
 */
export class RemoteFiles {
  private readonly open: () => Promise<Duplex>;
  private readonly timeoutMs: Timeouts;
  /** Pending calls, oldest first. Only the first `maxInFlight` are sent. */
  private readonly waiting = new Map<number, PendingCall>();
  private stream: Duplex | undefined;
  private connecting = false;
  private number = 0;
  private closed = false;
  private retry: NodeJS.Timeout | undefined;
  private silenceTimer: NodeJS.Timeout | undefined;
  private lastReplyAt = 0;
  private lastError = 'it does not answer';

  constructor(open: () => Promise<Duplex>, timeouts: Timeouts) {
    this.open = open;
    this.timeoutMs = timeouts;
  }

  /** Number of pending calls. */
  get size(): number {
    return this.waiting.size;
  }

  /**
   * Sends a call and returns the reply. Rejects with `FarmError` `mfs.unreachable`, or with `mfs.busy` if the call was
   * never sent and may be tried again later.
   */
  ask(message: Buffer): Promise<Buffer> {
    if (this.closed) return Promise.reject(new FarmError('mfs.unreachable', 'the agent is ending'));
    this.number = (this.number + 1) >>> 0;
    const { number } = this;
    return new Promise<Buffer>((settle, refuse) => {
      const timer = setTimeout(() => {
        this.refuse(number);
        this.stream?.destroy(); // the connection may be dead; other calls retry on a new one
      }, this.timeoutMs.call);
      if (this.waiting.size === 0) this.lastReplyAt = performance.now();
      this.waiting.set(number, { message, settle, refuse, timer, stream: undefined });
      if (this.stream === undefined) void this.connect();
      this.sendOldest();
      if (this.silenceTimer === undefined) this.shedQueuedCalls();
    });
  }

  private sendOldest(): void {
    const { stream } = this;
    let count = 0;
    for (const [number, pending] of this.waiting) {
      count += 1;
      if (stream === undefined || count > maxInFlight) return;
      if (pending.stream === stream) continue;
      pending.stream = stream;
      send(stream, number, pending.message);
    }
  }

  /** Rejects unsent calls if the node is silent. */
  private shedQueuedCalls(): void {
    this.silenceTimer = undefined;
    if (this.waiting.size <= maxInFlight) return;
    const left = this.lastReplyAt + this.timeoutMs.silence - performance.now();
    if (left > 0) this.silenceTimer = setTimeout(() => this.shedQueuedCalls(), left).unref();
    else
      for (const number of [...this.waiting.keys()].slice(maxInFlight))
        this.refuse(number, new FarmError('mfs.busy', 'too many calls are waiting for this node'));
  }

  close(): void {
    this.closed = true;
    clearTimeout(this.retry);
    this.lastError = 'the agent is ending';
    for (const number of [...this.waiting.keys()]) this.refuse(number);
    this.stream?.destroy();
  }

  private refuse(
    number: number,
    error = new FarmError('mfs.unreachable', `the node's files cannot be reached: ${this.lastError}`),
  ): void {
    const pending = this.waiting.get(number);
    if (pending === undefined) return;
    this.waiting.delete(number);
    clearTimeout(pending.timer);
    pending.refuse(error);
  }

  private async connect(): Promise<void> {
    if (this.connecting || this.closed) return;
    this.connecting = true;
    try {
      const stream = await this.open();
      this.connecting = false;
      if (this.closed) stream.destroy();
      else this.connected(stream);
    } catch (error) {
      this.connecting = false;
      this.lastError = errorMessage(error);
      this.scheduleReconnect();
    }
  }

  private connected(stream: Duplex): void {
    this.stream = stream;
    this.lastError = 'it does not answer';
    stream.on('error', (error) => {
      this.lastError = errorMessage(error);
      stream.destroy();
    });
    stream.on('end', () => stream.destroy());
    stream.on('close', () => {
      if (this.stream === stream) this.stream = undefined;
      this.scheduleReconnect();
    });
    onMessages(
      stream,
      (number, reply) => {
        const pending = this.waiting.get(number);
        this.lastReplyAt = performance.now();
        if (pending === undefined) return; // already timed out
        this.waiting.delete(number);
        clearTimeout(pending.timer);
        pending.settle(reply);
        this.sendOldest();
      },
      () => false,
    );
    this.sendOldest();
  }

  private scheduleReconnect(): void {
    if (this.waiting.size === 0 || this.closed || this.retry !== undefined) return;
    this.retry = setTimeout(() => {
      this.retry = undefined;
      if (this.waiting.size > 0 && this.stream === undefined) void this.connect();
    }, reconnectDelayMs);
  }
}
