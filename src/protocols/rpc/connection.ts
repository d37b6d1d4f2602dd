// Server side of an RPC connection over TCP (RFC 5531 11).

import type { Socket } from 'node:net';
import { nextTick } from 'node:process';
import type { BufferPool } from '../../base/buffer-pool.ts';
import { ByteWriter } from '../../base/bytes.ts';
import { errorMessage, WireError } from '../../base/errors.ts';
import { readInto } from '../../base/network/read-into.ts';
import { CallsInFlight, CountedCall } from './calls-in-flight.ts';
import type { RpcLimits } from './limits.ts';
import type { Reply, Tail } from './message.ts';
import type { PendingCall } from './program.ts';
import { lastFragment, RecordReader } from './record.ts';

/**
 * Initial reply buffer size in bytes, enough for several small replies. Below half of `Buffer.poolSize`, so it comes
 * from Node's pool.
 */
const writerCapacity = 2048;

/** Small tails are copied into the reply, since a separate chunk costs as much as copying a few KiB. */
const maxCopiedTailBytes = 4096;

interface ConnectionEvents {
  readonly answer: (message: Buffer, pending: PendingCall) => Reply | Promise<Reply>;
  /** Encodes a reply and returns any trailing payload, which is sent separately. */
  readonly encode: (writer: ByteWriter, reply: Reply) => Tail | undefined;
  /** Called when a malformed or unanswerable message closes the connection. */
  readonly dropped: (reason: string) => void;
}

export class Connection {
  private readonly socket: Socket;
  private readonly limits: RpcLimits;
  private readonly events: ConnectionEvents;
  private readonly records: RecordReader;
  readonly closed: Promise<void>;
  private readonly inFlight: CallsInFlight;
  private readonly awaited = new Set<Promise<Reply>>();
  /** Completed chunks for the next flush. */
  private chunks: Buffer[] = [];
  /** Called once those chunks are sent. */
  private sentCallbacks: (() => void)[] = [];
  /** The chunk that is being written. */
  private writer: ByteWriter | undefined;
  private queuedBytes = 0;
  private pumping = false;
  private flushing = false;
  private ending = false;

  constructor(accepted: Socket, limits: RpcLimits, events: ConnectionEvents, buffers?: BufferPool) {
    this.limits = limits;
    this.events = events;
    this.records = new RecordReader(limits.recordBytes, buffers);
    this.inFlight = new CallsInFlight(limits, () => this.pump());
    const receive = (chunk: Buffer) => {
      if (this.ending) return; // the client retransmits after reconnecting
      this.records.push(chunk);
      this.pump();
    };
    const room = () => this.records.room();
    const socket = buffers === undefined ? accepted.on('data', receive) : readInto(accepted, { room, receive });
    this.socket = socket;
    socket.setNoDelay(true);
    socket.setKeepAlive(true, 60_000);
    socket.setTimeout(limits.idleTime, () => this.closeIfIdle());
    socket.on('drain', () => this.pump());
    this.closed = new Promise((resolve) => socket.on('close', () => resolve()));
    socket.resume(); // the socket may have been paused before it was handed over
    socket.on('error', () => socket.destroy()); // the client disconnected; 'close' follows
  }

  /** Stops accepting calls, and closes once pending ones are answered. */
  end(): void {
    this.ending = true;
    this.socket.resume(); // keep reading to see EOF; closing with unread data would send a reset and lose replies
    this.endIfDone();
  }

  /** Resolves when the socket is closed and none of its calls is still waiting. */
  async finished(): Promise<void> {
    await this.closed;
    await Promise.allSettled(this.awaited);
  }

  destroy(): void {
    this.socket.destroy();
  }

  private closeIfIdle(): void {
    if (this.inFlight.count === 0) this.socket.destroy();
  }

  private isFull(): boolean {
    return (
      this.ending || this.inFlight.isFull || this.queuedBytes + this.socket.writableLength >= this.limits.outputBytes
    );
  }

  /** Handles received calls until a limit is reached. Resumes when a call completes or on 'drain'. */
  private pump(): void {
    if (this.pumping || this.socket.destroyed) return;
    this.pumping = true;
    try {
      for (let record = this.nextRecord(); record !== undefined; record = this.nextRecord()) this.handle(record);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.events.dropped(errorMessage(error));
      this.socket.destroy();
      return;
    } finally {
      this.pumping = false;
    }
    const full = this.isFull();
    this.flush();
    if (!full || this.ending) this.socket.resume();
    else {
      this.socket.pause();
      // No 'drain' fires if the kernel accepted everything, so reschedule after other connections have run.
      if (!this.isFull()) setImmediate(() => this.pump());
    }
  }

  private nextRecord(): Buffer | undefined {
    return this.isFull() ? undefined : this.records.next();
  }

  private handle(record: Buffer): void {
    const call = new CountedCall(record.length, this.inFlight.isBacklogged);
    const reply = this.events.answer(record, call);
    if (!(reply instanceof Promise)) {
      this.append(reply);
      return;
    }
    // A call that waits is retransmitted every minute. One reply will do, and the copies would fill the connection.
    if (this.awaited.has(reply)) return;
    this.awaited.add(reply);
    const { bytes } = call;
    this.inFlight.add(bytes);
    void reply.then(
      (settled) => {
        this.awaited.delete(reply);
        this.inFlight.remove(bytes);
        this.append(settled);
        this.records.release(record);
        this.flushSoon();
      },
      (error: unknown) => {
        this.events.dropped(errorMessage(error));
        this.socket.destroy();
      },
    );
  }

  /** Queues a reply as a single-fragment record. */
  private append(reply: Reply): void {
    this.writer ??= new ByteWriter(writerCapacity);
    const { writer } = this;
    const start = writer.length;
    writer.u32(0);
    const tail = this.events.encode(writer, reply);
    const length = writer.length - start - 4 + (tail?.bytes.length ?? 0);
    writer.setU32(start, (lastFragment | length) >>> 0);
    this.queuedBytes += length + 4;
    if (tail === undefined) return;
    if (tail.bytes.length <= maxCopiedTailBytes) {
      writer.put(tail.bytes);
      tail.sent?.();
      return;
    }
    this.chunks.push(writer.bytes(), tail.bytes);
    if (tail.sent !== undefined) this.sentCallbacks.push(tail.sent);
    this.writer = undefined;
  }

  /** Batches the replies that become ready in this tick. */
  private flushSoon(): void {
    if (this.flushing) return;
    this.flushing = true;
    nextTick(() => {
      this.flushing = false;
      this.flush();
      this.pump();
      this.endIfDone();
    });
  }

  private flush(): void {
    if (this.writer !== undefined) this.chunks.push(this.writer.bytes());
    const { chunks, sentCallbacks } = this;
    const last = chunks.pop();
    if (last === undefined) return;
    this.chunks = [];
    this.sentCallbacks = [];
    this.writer = undefined;
    this.queuedBytes = 0;
    if (this.socket.destroyed) return;
    if (chunks.length > 0) this.socket.cork();
    for (const chunk of chunks) this.socket.write(chunk);
    if (sentCallbacks.length === 0) this.socket.write(last);
    else {
      this.socket.write(last, () => {
        for (const sent of sentCallbacks) sent();
      });
    }
    if (chunks.length > 0) this.socket.uncork();
  }

  private endIfDone(): void {
    if (this.ending && this.inFlight.count === 0) this.socket.end();
  }
}
