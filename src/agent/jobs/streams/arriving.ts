// Hands the bytes that arrive on one channel of a job's streams to their sink, piece by piece.
// The next piece follows when the sink has finished the one before; only then does the sender hear that the bytes were used.
import type { ArrivingState } from '../job/kept-streams.ts';
import { Incoming } from './channel.ts';

/** Writes bytes to where they belong, and settles when they are there; never rejects. */
export type Sink = (bytes: Buffer) => Promise<void>;

export interface ArrivingOptions {
  readonly from: number;
  readonly sink: Sink;
  readonly onEnd: () => void;
  /** Most bytes that the sink gets at once. */
  readonly piece: number;
  /** Called after each piece that the sink has finished. */
  readonly onUsed: () => void;
}

export class Arriving {
  readonly incoming: Incoming;
  private readonly options: ArrivingOptions;
  private readonly queue: Buffer[] = [];
  private handed: Buffer | undefined;
  private isPaused = false;
  private isEnded = false;
  /** True if nobody reads this channel any more: its bytes are dropped, and count as used. */
  isGone = false;

  constructor(options: ArrivingOptions, before?: ArrivingState) {
    this.options = options;
    this.incoming = new Incoming(before?.used ?? options.from);
    if (before === undefined) return;
    this.isPaused = true; // until the owner calls `unpause`
    this.isEnded = before.isEnded;
    this.enqueue(before.rest);
    this.incoming.received += before.rest.length;
    this.incoming.end = before.end;
  }

  /** Throws `WireError` `job.offset`, `job.backlog`. */
  take(offset: number, bytes: Buffer): void {
    // The sender ended this channel because nobody reads it. After a move, the job may write once more before it hears of that.
    if (this.isGone) this.incoming.end = undefined;
    this.enqueue(this.incoming.take(offset, bytes));
    this.work();
  }

  /** Throws `WireError` `job.offset`. */
  finish(offset: number): void {
    this.incoming.finish(offset);
    this.work();
  }

  /** Drops everything that has arrived and that will arrive, because nobody reads this channel any more. */
  discard(): void {
    this.isGone = true;
    this.work();
  }

  /** Hands nothing more to the sink until `unpause`. The sink still finishes the piece that it has. */
  pause(): void {
    this.isPaused = true;
  }

  unpause(): void {
    this.isPaused = false;
    this.work();
  }

  /** Returns the state for the next agent. `rest` includes the bytes that the sink has not finished, so the sink must not write anything after this call. */
  state(): ArrivingState {
    const { used, end } = this.incoming;
    return { used, end, isEnded: this.isEnded, rest: Buffer.concat([...(this.handed === undefined ? [] : [this.handed]), ...this.queue]) };
  }

  private enqueue(bytes: Buffer): void {
    const { piece } = this.options;
    for (let at = 0; at < bytes.length; at += piece) this.queue.push(bytes.subarray(at, at + piece));
  }

  private work(): void {
    if (this.handed !== undefined || (this.isPaused && !this.isGone)) return;
    const bytes = this.queue.shift();
    if (bytes === undefined) {
      if (!this.incoming.isOver || this.isEnded) return;
      this.isEnded = true;
      this.options.onEnd();
      return;
    }
    this.handed = bytes;
    const used = this.isGone ? Promise.resolve() : this.options.sink(bytes);
    void used.then(() => {
      this.handed = undefined;
      this.incoming.used += bytes.length;
      this.options.onUsed();
      this.work();
    });
  }
}
