// The frames around every stream and every question between agents, and the type that describes a question.

import { fields, text, whole } from '../../base/fields.ts';
import { anything, optional, shape, textUpTo } from './shapes.ts';

/**
 * A question that one agent asks another, by name. The agent that is asked checks the question, and the agent that asks checks the answer: neither trusts the
 * other.
 */
export interface Call<Question, Answer> {
  readonly name: string;
  readonly question: (value: unknown) => Question;
  readonly answer: (value: unknown) => Answer;
}

export function callOf<Question, Answer>(name: string, question: (value: unknown) => Question, answer: (value: unknown) => Answer): Call<Question, Answer> {
  return { name, question, answer };
}

/** Reads an answer that says only that the question was accepted. */
export function readNothing(): void {}

/** Reads the first frame of a stream. `purpose` names the handler that takes the stream, and `header` is for that handler. */
export const readOpening = shape({ purpose: textUpTo(64), header: anything });

/** Reads a question on the stream that carries all questions from one node to another. The answer has the same number. */
export const readQuestion = shape({ number: whole, name: text, body: anything });
export type Question = ReturnType<typeof readQuestion>;

/** A reason may fill a frame, because nobody cuts the reasons of other agents. */
const reason = textUpTo(2 ** 20);
const readValue = shape({ number: optional(whole), value: anything });
const readFailure = shape({ number: optional(whole), code: text, message: reason, hint: optional(reason) });

/** The answer to a question, or to the opening of a stream, which has no number: a value, or the parts of a FarmError. */
export type Answer = ReturnType<typeof readValue> | ReturnType<typeof readFailure>;

export function readAnswer(value: unknown): Answer {
  return fields(value, 'an answer').get('ok') === true ? readValue(value) : readFailure(value);
}
