// Multiplexes numbered requests to another agent over one stream. Replies may arrive in any order.
import type { Duplex } from 'node:stream';
import { errorMessage, FarmError, type WireError } from '../../base/errors.ts';
import { readReplyFrame } from '../messages/envelope.ts';
import { encodeFrame, frameReader } from './frames.ts';

export const pingCallName = 'link.here';
/** The wait for a reply. It is long, because many nodes may read multi-gigabyte checkpoints from one disk at once. */
const replyTimeoutMs = 3600_000;
/** The time between two pings while replies are outstanding. */
const pingIntervalMs = 30_000;
/**
 * After this much silence, ping before sending a request: the outcome of a request to a dead node would be ambiguous.
 */
const livenessTtlMs = 2000;
const idleTimeoutMs = 60_000;
const maxPendingRequests = 1024;

interface PendingRequest {
  readonly settle: (reply: () => unknown) => void;
}

/**
 * The peer must already have accepted `stream`, and must reply to pings within `pingTimeoutMs`. `onClosed` is called
 * when the stream can carry no more requests.
 */
export class LinkRpcClient {
  private readonly stream: Duplex;
  private readonly node: number;
  private readonly pingTimeoutMs: number;
  private readonly onClosed: () => void;
  private readonly readFrames = frameReader();
  private readonly pending = new Map<number, PendingRequest>();
  private lastRequestNumber = 0;
  private lastDataAt = performance.now();
  private pendingPing: Promise<boolean> | undefined;
  private isClosed = false;
  private idleTimer: NodeJS.Timeout;
  private readonly pingTimer: NodeJS.Timeout;

  constructor(stream: Duplex, node: number, pingTimeoutMs: number, onClosed: () => void) {
    this.stream = stream;
    this.node = node;
    this.pingTimeoutMs = pingTimeoutMs;
    this.onClosed = onClosed;
    this.idleTimer = setTimeout(() => this.disconnect('it was idle'), idleTimeoutMs).unref();
    this.pingTimer = setInterval(
      () => (this.pending.size > 0 ? void this.isAlive() : undefined),
      pingIntervalMs,
    ).unref();
    stream.on('error', (error) => this.disconnect(errorMessage(error)));
    stream.on('end', () => this.disconnect('the connection was closed'));
    stream.on('close', () => this.disconnect('the connection was closed'));
    stream.on('data', (chunk: Buffer) => {
      this.lastDataAt = performance.now();
      try {
        for (const value of this.readFrames(chunk)) this.handleReply(value);
      } catch (error) {
        this.disconnect(errorMessage(error));
      }
    });
    if (stream.destroyed) this.disconnect('the connection was closed');
  }

  /**
   * Sends a request. Throws the remote error, `FarmError` `link.down` if it was not sent, or `link.cut` if its outcome
   * is unknown.
   */
  ask(name: string, body: unknown): Promise<unknown> {
    return this.request(name, body, replyTimeoutMs);
  }

  /** Returns true if the peer sent data recently or answers a ping. Otherwise closes the stream. */
  async isAlive(): Promise<boolean> {
    if (this.isClosed || performance.now() - this.lastDataAt < livenessTtlMs) return !this.isClosed;
    this.pendingPing ??= this.ping();
    return this.pendingPing;
  }

  close(): void {
    this.disconnect('the agent of this node is stopping');
  }

  private handleReply(value: unknown): void {
    const reply = readReplyFrame(value);
    const pending = reply.number === undefined ? undefined : this.pending.get(reply.number);
    pending?.settle(() => {
      if (!('code' in reply)) return reply.value;
      throw new FarmError(reply.code, reply.message, reply.hint);
    });
  }

  private disconnect(why: string): void {
    if (this.isClosed) return;
    this.isClosed = true;
    clearTimeout(this.idleTimer);
    clearInterval(this.pingTimer);
    this.onClosed();
    this.stream.destroy();
    for (const { settle } of [...this.pending.values()]) settle(() => this.throwDisconnected(why));
  }

  private throwDisconnected(why: string): never {
    throw new FarmError(
      'link.cut',
      `the connection to node ${this.node} broke before it answered: ${why}`,
      `check that it is up: mosctl status ${this.node}`,
    );
  }

  private request(name: string, body: unknown, timeoutMs: number): Promise<unknown> {
    if (this.isClosed)
      return Promise.reject(
        new FarmError(
          'link.down',
          `node ${this.node} cannot be reached: the connection was closed`,
          `check that it is up: mosctl status ${this.node}`,
        ),
      );
    if (this.pending.size >= maxPendingRequests)
      return Promise.reject(
        new FarmError(
          'link.refused',
          `node ${this.node} already has ${maxPendingRequests} requests to answer`,
          'try again later',
        ),
      );
    this.lastRequestNumber += 1;
    const number = this.lastRequestNumber;
    const bytes = encodeFrame({ number, name, body });
    return new Promise((resolve, reject) => {
      const timer = setTimeout(
        () => this.pending.get(number)?.settle(() => this.throwDisconnected(`no answer in ${timeoutMs} ms`)),
        timeoutMs,
      );
      const settle = (reply: () => unknown) => {
        clearTimeout(timer);
        this.pending.delete(number);
        if (this.pending.size === 0 && !this.isClosed)
          this.idleTimer = setTimeout(() => this.disconnect('it was idle'), idleTimeoutMs).unref();
        try {
          resolve(reply());
        } catch (error) {
          reject(error as FarmError | WireError);
        }
      };
      this.pending.set(number, { settle });
      clearTimeout(this.idleTimer);
      this.stream.write(bytes);
    });
  }

  private async ping(): Promise<boolean> {
    try {
      await this.request(pingCallName, null, this.pingTimeoutMs);
    } catch (error) {
      // Any data received meanwhile proves that the peer is alive.
      if (performance.now() - this.lastDataAt >= this.pingTimeoutMs) this.disconnect(errorMessage(error));
    }
    this.pendingPing = undefined;
    return !this.isClosed;
  }
}
