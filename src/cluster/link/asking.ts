// Asks another agent questions over one stream: each question has a number, and answers come in any order.
import type { Duplex } from 'node:stream';
import { FarmError, sentence, type WireError } from '../../base/errors.ts';
import { readAnswer } from '../messages/envelope.ts';
import { encodeFrame, frameReader } from './frames.ts';

/** Name of the question that only shows whether the other side is there. */
export const hereName = 'link.here';
/** Longest time for an answer from a node that is there, in milliseconds: many nodes may read checkpoints of gigabytes at once, from one disk. */
const answerPatience = 3600_000;
/** Pause between two checks that the node is still there, while answers are missing, in milliseconds. */
const lookEvery = 30_000;
/**
 * Time for which a sign of life from a node counts, in milliseconds. After that, the node is asked whether it is there before it gets a question: it would
 * never be known what became of a question to a node without power.
 */
const freshFor = 2000;
/** Time after which a stream without questions is closed, in milliseconds. */
const idleFor = 60_000;
/** Most questions that may wait for answers on one stream. */
const waitingMax = 1024;

interface Waiting {
  readonly settle: (answer: () => unknown) => void;
}

/**
 * `stream`: a stream that the other side has accepted. `pingTimeoutMs`: time in which a node that is there answers, in milliseconds. `onClosed`: called when no more
 * questions can go over the stream.
 */
export class Asking {
  private readonly stream: Duplex;
  private readonly node: number;
  private readonly pingTimeoutMs: number;
  private readonly onClosed: () => void;
  private readonly readFrames = frameReader();
  private readonly pending = new Map<number, Waiting>();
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
    this.idleTimer = setTimeout(() => this.disconnect('it was idle'), idleFor).unref();
    this.pingTimer = setInterval(() => (this.pending.size > 0 ? void this.isThere() : undefined), lookEvery).unref();
    stream.on('error', (error) => this.disconnect(sentence(error)));
    stream.on('end', () => this.disconnect('the connection was closed'));
    stream.on('close', () => this.disconnect('the connection was closed'));
    stream.on('data', (chunk: Buffer) => {
      this.lastDataAt = performance.now();
      try {
        for (const value of this.readFrames(chunk)) this.handleReply(value);
      } catch (error) {
        this.disconnect(sentence(error));
      }
    });
    if (stream.destroyed) this.disconnect('the connection was closed');
  }

  /**
   * Asks a question and returns the answer. Throws the error of the other side; `FarmError` `link.down` if the question was not sent, and `link.cut` if it is
   * unknown what became of it.
   */
  ask(name: string, body: unknown): Promise<unknown> {
    return this.request(name, body, answerPatience);
  }

  /**
   * Returns true if the other side is there: because it has said something lately, or because it answers a question that costs it nothing. Closes the stream if
   * not.
   */
  async isThere(): Promise<boolean> {
    if (this.isClosed || performance.now() - this.lastDataAt < freshFor) return !this.isClosed;
    this.pendingPing ??= this.ping();
    return this.pendingPing;
  }

  close(): void {
    this.disconnect('the agent of this node is ending');
  }

  private handleReply(value: unknown): void {
    const answer = readAnswer(value);
    const asked = answer.number === undefined ? undefined : this.pending.get(answer.number);
    asked?.settle(() => {
      if (!('code' in answer)) return answer.value;
      throw new FarmError(answer.code, answer.message, answer.hint);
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
    throw new FarmError('link.cut', `the connection to node ${this.node} broke before it answered: ${why}`, 'is the node up? mosctl status');
  }

  private request(name: string, body: unknown, timeoutMs: number): Promise<unknown> {
    if (this.isClosed)
      return Promise.reject(
        new FarmError('link.down', `node ${this.node} cannot be reached: the connection was closed`, 'mosctl status says whether it is up'),
      );
    if (this.pending.size >= waitingMax)
      return Promise.reject(new FarmError('link.refused', `node ${this.node} has ${waitingMax} questions to answer`, 'try again later'));
    this.lastRequestNumber += 1;
    const number = this.lastRequestNumber;
    const bytes = encodeFrame({ number, name, body });
    return new Promise((resolve, reject) => {
      const late = setTimeout(() => this.pending.get(number)?.settle(() => this.throwDisconnected(`no answer in ${timeoutMs} ms`)), timeoutMs);
      const settle = (answer: () => unknown) => {
        clearTimeout(late);
        this.pending.delete(number);
        if (this.pending.size === 0 && !this.isClosed) this.idleTimer = setTimeout(() => this.disconnect('it was idle'), idleFor).unref();
        try {
          resolve(answer());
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
      await this.request(hereName, null, this.pingTimeoutMs);
    } catch (error) {
      // Anything that the node has said meanwhile shows that it is there.
      if (performance.now() - this.lastDataAt >= this.pingTimeoutMs) this.disconnect(sentence(error));
    }
    this.pendingPing = undefined;
    return !this.isClosed;
  }
}
