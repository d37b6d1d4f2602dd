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

export interface Asking {
  /**
   * Asks a question and returns the answer. Throws the error of the other side; `FarmError` `link.down` if the question was not sent, and `link.cut` if it is
   * unknown what became of it.
   */
  ask(name: string, body: unknown): Promise<unknown>;
  /**
   * Returns true if the other side is there: because it has said something lately, or because it answers a question that costs it nothing. Closes the stream if
   * not.
   */
  isThere(): Promise<boolean>;
  close(): void;
}

interface Waiting {
  readonly settle: (answer: () => unknown) => void;
}

/**
 * `stream`: a stream that the other side has accepted. `patience`: time in which a node that is there answers, in milliseconds. `onClosed`: called when no more
 * questions can go over the stream.
 */
export function asking(stream: Duplex, node: number, patience: number, onClosed: () => void): Asking {
  const read = frameReader();
  const waiting = new Map<number, Waiting>();
  let last = 0;
  let heardAt = performance.now();
  let proof: Promise<boolean> | undefined;
  let isOver = false;
  let idle = setTimeout(() => close('it was idle'), idleFor).unref();
  const looks = setInterval(() => (waiting.size > 0 ? void isThere() : undefined), lookEvery).unref();

  stream.on('error', (error) => close(sentence(error)));
  stream.on('end', () => close('the connection was closed'));
  stream.on('close', () => close('the connection was closed'));
  stream.on('data', (chunk: Buffer) => {
    heardAt = performance.now();
    try {
      for (const value of read(chunk)) heard(value);
    } catch (error) {
      close(sentence(error));
    }
  });
  if (stream.destroyed) close('the connection was closed');

  function heard(value: unknown): void {
    const answer = readAnswer(value);
    const asked = answer.number === undefined ? undefined : waiting.get(answer.number);
    asked?.settle(() => {
      if (!('code' in answer)) return answer.value;
      throw new FarmError(answer.code, answer.message, answer.hint);
    });
  }

  function close(why: string): void {
    if (isOver) return;
    isOver = true;
    clearTimeout(idle);
    clearInterval(looks);
    onClosed();
    stream.destroy();
    for (const { settle } of [...waiting.values()]) settle(() => cut(why));
  }

  function cut(why: string): never {
    throw new FarmError('link.cut', `the connection to node ${node} broke before it answered: ${why}`, 'is the node up? mosctl status');
  }

  function ask(name: string, body: unknown, most: number): Promise<unknown> {
    if (isOver)
      return Promise.reject(new FarmError('link.down', `node ${node} cannot be reached: the connection was closed`, 'mosctl status says whether it is up'));
    if (waiting.size >= waitingMax)
      return Promise.reject(new FarmError('link.refused', `node ${node} has ${waitingMax} questions to answer`, 'try again later'));
    last += 1;
    const number = last;
    const bytes = encodeFrame({ number, name, body });
    return new Promise((resolve, reject) => {
      const late = setTimeout(() => waiting.get(number)?.settle(() => cut(`no answer in ${most} ms`)), most);
      const settle = (answer: () => unknown) => {
        clearTimeout(late);
        waiting.delete(number);
        if (waiting.size === 0 && !isOver) idle = setTimeout(() => close('it was idle'), idleFor).unref();
        try {
          resolve(answer());
        } catch (error) {
          reject(error as FarmError | WireError);
        }
      };
      waiting.set(number, { settle });
      clearTimeout(idle);
      stream.write(bytes);
    });
  }

  async function prove(): Promise<boolean> {
    try {
      await ask(hereName, null, patience);
    } catch (error) {
      // Anything that the node has said meanwhile shows that it is there.
      if (performance.now() - heardAt >= patience) close(sentence(error));
    }
    proof = undefined;
    return !isOver;
  }

  async function isThere(): Promise<boolean> {
    if (isOver || performance.now() - heardAt < freshFor) return !isOver;
    proof ??= prove();
    return proof;
  }

  return {
    ask: (name, body) => ask(name, body, answerPatience),
    isThere,
    close: () => close('the agent of this node is ending'),
  };
}
