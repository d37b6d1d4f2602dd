// Numbers the bytes of one channel of a job's streams, and keeps them until the other side has used them.
// So a broken connection or a move loses no byte and repeats none. Pure state: endpoint.ts sends and receives the frames.
import { WireError } from '../../../base/errors.ts';
import type { OutgoingState } from '../job/kept-streams.ts';

/** Most bytes that may be on their way and not used yet; then the writer has to wait. A pipe of Linux holds as many. */
const windowBytes = 64 * 1024;
/**
 * Most bytes that may be sent and not used yet. This is more than the window, because everything that lay in the pipe of a frozen job is sent, and a job can
 * enlarge its pipe.
 */
export const backlogMax = 4 * 1024 * 1024;

/** Most bytes that are kept for a job that may go back to a checkpoint. When there are more, the oldest are dropped, and the job cannot go back any more. */
export const replayMax = 4 * 1024 * 1024;

/**
 * Says how a sender that was made again from a checkpoint goes on, if the other side has received more than was sent by then. `exact`: this is an error.
 * `repeats`: the job writes the same bytes once more, and they are left out. `follows`: everything that is sent now is new, and comes after the bytes that the
 * other side has.
 */
export type Again = 'exact' | 'repeats' | 'follows';

/** The sending side of a channel. Offsets count from the job's first byte. */
export class Outgoing {
  private kept: Buffer[] = [];
  private readonly again: Again;
  /** Number of bytes that the job is still to write once more, and that are left out. */
  private repeated = 0;
  /** All bytes from this offset on are kept, used or not, for a checkpoint. */
  private held = Number.POSITIVE_INFINITY;
  /** Offset after the last byte that the other side has used: written to the program or the reader for whom it was meant. */
  used: number;
  /** Offset of the first byte that is kept here. The other side has used all bytes before it, and no checkpoint needs them. */
  base: number;
  /** Offset after the last byte that the writer has given. */
  end: number;
  /** Offset of the next byte to be sent on this connection. */
  sent: number;
  /** Offset after the last byte that the other side has received, used or not. */
  received: number;
  ended = false;

  constructor(from: number, again: Again = 'exact') {
    this.again = again;
    this.base = from;
    this.end = from;
    this.sent = from;
    this.received = from;
    this.used = from;
  }

  static from({ base, used, received, repeated, held, ended, kept }: OutgoingState, again?: Again): Outgoing {
    const out = new Outgoing(base, again);
    if (kept.length > 0) out.kept.push(kept);
    Object.assign(out, { used, received, repeated, held, ended, end: base + kept.length });
    return out;
  }

  state(): OutgoingState {
    const { base, used, received, repeated, held, ended } = this;
    return { base, used, received, repeated, held, ended, kept: Buffer.concat(this.kept) };
  }

  /** Offset that the writer has reached. It is less than `end` while a job repeats bytes that the other side has. */
  get position(): number {
    return this.end - this.repeated;
  }

  /** Returns true if all bytes from `offset` on can be sent once more. */
  reaches(offset: number): boolean {
    return offset >= this.base && offset <= this.end;
  }

  /** Keeps all bytes from `offset` on, used or not, because a checkpoint begins there. Bytes that were dropped before stay lost. */
  hold(offset: number): void {
    this.held = offset;
    this.dropUnneeded();
  }

  /** Number of bytes that may be given before the writer has to wait. */
  get room(): number {
    return this.ended ? 0 : Math.max(0, windowBytes - (this.end - this.used));
  }

  /** Adds bytes that the writer has written, without those that it repeats. */
  give(bytes: Buffer): void {
    const fresh = bytes.subarray(this.repeated);
    this.repeated -= bytes.length - fresh.length;
    if (fresh.length === 0) return;
    this.kept.push(fresh);
    this.end += fresh.length;
  }

  /** Returns the bytes to send next, at most `most`; undefined if there are none. */
  next(most: number): { readonly offset: number; readonly bytes: Buffer } | undefined {
    if (this.sent - this.used >= backlogMax - most) return undefined; // only bytes that are sent again after a checkpoint can be so many
    let at = this.base;
    for (const piece of this.kept) {
      const after = at + piece.length;
      if (this.sent < after) {
        const bytes = piece.subarray(this.sent - at, this.sent - at + most);
        const offset = this.sent;
        this.sent += bytes.length;
        return { offset, bytes };
      }
      at = after;
    }
    return undefined;
  }

  /** Goes on over a new connection, on which the other side has said how far it is. Throws `WireError` `job.offset` if bytes in between would be lost. */
  restart(received: number, used: number): void {
    if (received > this.end) this.catchUp(received);
    if (received < this.base || received > this.end)
      throw new WireError('job.offset', 0, `the other side is at ${received}, not at ${this.base} to ${this.end}`);
    this.sent = received;
    this.used = Math.min(this.used, used); // a job that went back to a checkpoint has used less than before
    this.acknowledge(received, used);
  }

  /** Skips ahead to a receiver that has more bytes than were sent here: it got them from this job before the job went back to a checkpoint. */
  private catchUp(received: number): void {
    if (this.again === 'exact') return;
    if (this.again === 'repeats') {
      this.repeated += received - this.end;
      this.kept = [];
    }
    this.goOnAt(received);
  }

  /** Numbers the bytes that are kept here anew, so that they begin at `offset`: only the other side knows how far this channel is. */
  goOnAt(offset: number): void {
    this.base = offset;
    this.sent = offset;
    this.used = offset;
    this.received = offset;
    this.end = offset + this.kept.reduce((sum, { length }) => sum + length, 0);
  }

  /** Notes how many bytes the other side has received and used. Throws `WireError` `job.offset`. */
  acknowledge(received: number, used: number): void {
    if (used > received || received > this.sent) {
      throw new WireError('job.offset', 0, `${used} of ${received} bytes are acknowledged, ${this.sent} were sent`);
    }
    this.received = Math.max(this.received, received);
    this.used = Math.max(this.used, used);
    this.dropUnneeded();
  }

  /** Drops the bytes that nobody will ask for again. */
  private dropUnneeded(): void {
    const wanted = Math.min(this.used, Math.max(this.held, this.end - replayMax));
    while (this.base < wanted) {
      const [first] = this.kept;
      if (first === undefined) break;
      const spare = Math.min(first.length, wanted - this.base);
      if (spare === first.length) this.kept.shift();
      else this.kept[0] = first.subarray(spare);
      this.base += spare;
    }
  }
}

/** The receiving side of a channel. */
export class Incoming {
  received: number;
  /** Offset after the last byte that was used: written to the program or the reader for whom it was meant. */
  used: number;
  /** Offset of the end, once it is known. */
  end: number | undefined;

  constructor(from: number) {
    this.received = from;
    this.used = from;
  }

  /** Sets the offset at which the channel begins; called before any byte has arrived. */
  goOnAt(offset: number): void {
    this.received = offset;
    this.used = offset;
  }

  get isOver(): boolean {
    return this.end !== undefined && this.used === this.end;
  }

  /**
   * Returns those of `bytes` that are new. Throws `WireError` `job.offset` if bytes before them are missing, and `job.backlog` if more arrive than were asked
   * for.
   */
  take(offset: number, bytes: Buffer): Buffer {
    if (offset > this.received) throw new WireError('job.offset', 0, `bytes from ${offset} on after the first ${this.received}`);
    const fresh = bytes.subarray(this.received - offset);
    if (this.end !== undefined && this.received + fresh.length > this.end) throw new WireError('job.offset', 0, 'bytes after the end');
    if (this.received + fresh.length - this.used > backlogMax) throw new WireError('job.backlog', 0, 'more bytes than were asked for');
    this.received += fresh.length;
    return fresh;
  }

  /** Notes that the channel ends at `offset`. Throws `WireError` `job.offset`. */
  finish(offset: number): void {
    if (offset !== this.received) throw new WireError('job.offset', 0, `an end at ${offset} after ${this.received} bytes`);
    this.end = offset;
  }
}
