// Writes the input of a job and reads its output: pipe(7), proc_pid_fd(5).
import { closeSync, constants, openSync, readSync, writeSync } from 'node:fs';
import { Socket } from 'node:net';
import { Readable, Writable } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { systemCode } from '../../../base/errors.ts';

/** Opens the file behind descriptor `fd` of a process once more; the new descriptor does not block. */
export function reopen(pid: number | 'self', fd: number, side: 'read' | 'write'): number {
  return openSync(`/proc/${pid}/fd/${fd}`, (side === 'read' ? constants.O_RDONLY : constants.O_WRONLY) | constants.O_NONBLOCK);
}

/** Bytes that are read at once: as many as a pipe holds, unless its size was changed (pipe(7)). */
const readLength = 64 * 1024;
const nothing = Buffer.alloc(0);

/** Reads all bytes that lie in a pipe, from a descriptor that does not block; stops when `most` bytes or more have been read. */
export function drainPipe(fd: number, most = Number.POSITIVE_INFINITY): Buffer {
  const parts: Buffer[] = [];
  for (let size = 0; size < most; size += parts.at(-1)?.length ?? 0) {
    const buffer = Buffer.allocUnsafe(readLength);
    try {
      const length = readSync(fd, buffer, 0, readLength, null);
      if (length === 0) break;
      parts.push(buffer.subarray(0, length));
    } catch (error) {
      if (systemCode(error) === 'EAGAIN') break;
      throw error;
    }
  }
  return Buffer.concat(parts);
}

/**
 * Returns the bytes that lie in a pipe to which nobody writes any more, and leaves them there. The pipe is reached by the descriptor `fd` of process `pid`,
 * which reads it: there is no other descriptor. The bytes are read and written back, so nobody else may read meanwhile.
 */
export function lyingIn(pid: number, fd: number): Buffer {
  const reader = reopen(pid, fd, 'read');
  try {
    const writer = reopen(pid, fd, 'write');
    try {
      const bytes = drainPipe(reader);
      for (let at = 0; at < bytes.length; at += writeSync(writer, bytes, at));
      return bytes;
    } finally {
      closeSync(writer);
    }
  } finally {
    closeSync(reader);
  }
}

/** Takes all bytes that a stream has read so far. */
export function readAll(stream: Readable): Buffer {
  const taken: Buffer[] = [];
  for (let chunk: Buffer | null = stream.read(); chunk !== null; chunk = stream.read()) taken.push(chunk);
  return Buffer.concat(taken);
}

/** Largest write that a pipe takes whole or not at all (pipe(7), PIPE_BUF). In such pieces it is never in doubt how much a pipe has got. */
export const atomicBytes = 4096;

/** The writing side of a job's input. Bytes that the job does not read any more are dropped, as a terminal drops them when its program has closed it. */
export class InputPipe extends Writable {
  private readonly socket: Socket | undefined;
  private readonly onEnd: () => void;
  private readonly fd: number | undefined;
  /**
   * Writes in their order; only the first one is under way, so it is known which bytes the pipe has. `done` tells the writer that its bytes are in the pipe.
   * Bytes without `done` are those that a move had taken back, and that `release` writes again.
   */
  private readonly queue: { readonly chunk: Buffer; readonly done?: () => void }[] = [];
  private isWriting = false;
  /** Bytes that are written while `take` empties the pipe; `take` returns them, too. */
  private kept: Buffer[] | undefined;
  private isTaken = false;
  /** A write that came after `take`. It is not delivered, so its writer still has the bytes. */
  private waiting: { readonly chunk: Buffer; readonly done: () => void } | undefined;
  private closing: (() => void) | undefined;

  /**
   * `fd`: a descriptor that does not block, and that this stream closes; undefined if the input has ended. `onEnd`: called at the end of the input, to close
   * the last other descriptor that keeps the pipe open.
   */
  constructor(fd: number | undefined, onEnd: () => void) {
    super();
    this.fd = fd;
    this.onEnd = onEnd;
    if (fd === undefined) return;
    this.socket = new Socket({ fd, readable: false, writable: true });
    this.socket.on('error', () => this.socket?.destroy()); // EPIPE: nobody reads the pipe any more
  }

  /** The pipe; undefined if the input has ended or nobody reads it any more. */
  private get open(): Socket | undefined {
    return this.socket?.destroyed === false ? this.socket : undefined;
  }

  /** True if nothing can be written or taken back any more: only the job can reach the bytes that it has not read yet. */
  get isOver(): boolean {
    return this.open === undefined;
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: () => void): void {
    if (this.isTaken) this.waiting = { chunk, done };
    else if (this.kept !== undefined) {
      this.kept.push(chunk);
      done();
    } else this.deliver(chunk, done);
  }

  private deliver(chunk: Buffer, done?: () => void): void {
    this.queue.push(done === undefined ? { chunk } : { chunk, done });
    this.writeNext();
  }

  private writeNext(): void {
    const next = this.queue[0];
    if (next === undefined || this.isWriting) return;
    this.isWriting = true;
    const written = (): void => {
      if (this.queue[0] !== next) return; // `letBe` has left this write to the next agent
      this.queue.shift();
      next.done?.(); // `done` may deliver more
      this.isWriting = false;
      this.writeNext();
    };
    if (this.open === undefined || next.chunk.length === 0) written();
    else this.open.write(next.chunk, written);
  }

  override _final(done: () => void): void {
    // The pipe is closed after everything that was written, and not while a move takes bytes back.
    const finish = (): void => {
      if (this.kept !== undefined) this.closing = finish;
      else if (this.queue.length > 0) this.deliver(nothing, finish);
      else {
        this.onEnd();
        this.socket?.destroy();
        done();
      }
    };
    finish();
  }

  override _destroy(error: Error | null, done: (error?: Error | null) => void): void {
    this.socket?.destroy();
    done(error);
  }

  /** Takes back all bytes that were written and that the job, which stands still, has not read. Later bytes are not written before `release`. */
  async take(): Promise<Buffer> {
    const kept: Buffer[] = [];
    this.kept = kept;
    const parts: Buffer[] = [];
    if (this.open !== undefined && this.fd !== undefined) {
      const fd = reopen('self', this.fd, 'read');
      try {
        // Writes for which the pipe had no room go on as it empties.
        for (parts.push(drainPipe(fd)); this.queue.length > 0 || this.writableLength > 0; parts.push(drainPipe(fd))) await setImmediate();
      } finally {
        closeSync(fd);
      }
    }
    this.isTaken = true;
    return Buffer.concat([...parts, ...kept]);
  }

  /** Goes on when the job runs again: writes first the bytes that the job had not read, then those that came since. */
  release(unread: Buffer): void {
    this.isTaken = false;
    this.kept = undefined;
    for (let at = 0; at < unread.length; at += atomicBytes) this.deliver(unread.subarray(at, at + atomicBytes));
    const { closing, waiting } = this;
    this.closing = undefined;
    this.waiting = undefined;
    if (waiting !== undefined) this.deliver(waiting.chunk, waiting.done);
    closing?.();
  }

  /**
   * Closes this stream for an agent that ends while the job runs on. Returns the bytes that a move had taken back and that are not in the pipe again; the
   * writer still has all others.
   */
  letBe(): Buffer {
    const left = this.queue.filter(({ done }) => done === undefined).map(({ chunk }) => chunk);
    this.queue.length = 0;
    this.destroy();
    return Buffer.concat(left);
  }
}

/** The reading side of a job's output. */
export class OutputPipe extends Readable {
  private readonly socket: Socket | undefined;
  private readonly fd: number | undefined;
  private readonly onGone: () => void;

  /**
   * `fd`: a descriptor that does not block, and that this stream closes; undefined if nobody reads the output any more. `onGone`: called when this stream is
   * destroyed, to close the last other descriptor that keeps the pipe open: then the job's next write raises SIGPIPE.
   */
  constructor(fd: number | undefined, onGone: () => void) {
    super();
    this.fd = fd;
    this.onGone = onGone;
    if (fd === undefined) {
      this.destroy();
      return;
    }
    const socket = new Socket({ fd, readable: true, writable: false });
    this.socket = socket;
    socket.on('data', (chunk: Buffer) => {
      if (!this.push(chunk)) socket.pause();
    });
    socket.once('end', () => {
      this.push(null);
      if (this.readableLength === 0) this.read(0); // emits `end` even if nobody listens for data: there is none
    });
    socket.once('error', (error) => this.destroy(error));
  }

  override _read(): void {
    this.socket?.resume();
  }

  override _destroy(error: Error | null, done: (error?: Error | null) => void): void {
    this.socket?.destroy();
    this.onGone();
    done(error);
  }

  /** Reads everything that the job, which stands still, has written, even if nobody takes it from this stream yet. */
  drain(): void {
    if (this.socket === undefined || this.fd === undefined || this.socket.destroyed || this.socket.readableEnded) return;
    while (this.socket.read() !== null); // each read() also emits `data`, whose listener takes the bytes
    const rest = drainPipe(this.fd);
    if (rest.length > 0) this.push(rest);
  }

  /**
   * Closes this stream for an agent that ends while the job runs on. Returns the bytes that were read and that nobody has taken; the rest stays in the pipe for
   * the next agent.
   */
  letBe(): Buffer {
    const taken = readAll(this);
    const more = this.socket === undefined ? nothing : readAll(this.socket.removeAllListeners('data'));
    this.leave();
    return Buffer.concat([taken, more]);
  }

  /** Closes the pipe without emitting `end`: the job and its output go on without this stream. */
  leave(): void {
    this.socket?.removeAllListeners();
    this.socket?.on('error', () => {}).destroy();
  }
}
