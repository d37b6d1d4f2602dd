// The link as the other parts of the agent see it: streams to other nodes, and questions with typed answers.
import type { Duplex } from 'node:stream';
import type { Call } from '../messages/envelope.ts';

/** Authenticated, encrypted streams between agents. Both sides know with certainty which node the other is. */
export interface Link {
  readonly self: number;
  /** Opens a stream to `node`, which may be this one, and sends `header`: JSON of at most 1 MiB. Throws FarmError `link.down`, `link.refused`. */
  open(node: number, purpose: string, header: unknown): Promise<Duplex>;
  /** Names the handler that takes the streams of a purpose. */
  serve(purpose: string, handler: (from: number, header: unknown, stream: Duplex) => void): void;
  /**
   * Asks a question and returns the answer, JSON of at most 1 MiB each; `ask` below checks the answer, too. Throws an error of the other side as FarmError with
   * the same code.
   */
  call(node: number, name: string, body: unknown): Promise<unknown>;
  /** Names the handler of a question; `answer` below checks the question first. */
  answer(name: string, handler: (from: number, body: unknown) => Promise<unknown>): void;
}

/** Asks `node` a question. Throws the error of the other side, `FarmError` `link.*`, and `WireError` `shape` for an answer of another shape. */
export async function ask<Question, Answer>(link: Pick<Link, 'call'>, node: number, call: Call<Question, Answer>, question: Question): Promise<Answer> {
  return call.answer(await link.call(node, call.name, question));
}

/** Answers every node that asks. A question of another shape is refused before `handler` sees it. */
export function answer<Question, Answer>(
  link: Pick<Link, 'answer'>,
  call: Call<Question, Answer>,
  handler: (from: number, question: Question) => Promise<Answer> | Answer,
): void {
  link.answer(call.name, async (from, body) => (await handler(from, call.question(body))) ?? {});
}
