// Envelopes for streams and RPCs between agents, and the type that defines an RPC.

import { isObject } from '../../base/json/read.ts';
import { anything, integer, objectParser, optional, text, textUpTo } from '../../base/json/schemas.ts';

/** A named RPC. The callee validates the request and the caller the reply. */
export interface Call<LinkRequest, LinkReply> {
  readonly name: string;
  readonly readRequest: (value: unknown) => LinkRequest;
  readonly readReply: (value: unknown) => LinkReply;
}

export function defineCall<LinkRequest, LinkReply>(
  name: string,
  readRequest: (value: unknown) => LinkRequest,
  readReply: (value: unknown) => LinkReply,
): Call<LinkRequest, LinkReply> {
  return { name, readRequest, readReply };
}

/** Parses an empty acknowledgement. */
export function readNothing(): void {}

/** Parses a stream's first frame. `purpose` selects the handler, which receives `header`. The server sends no `protocol`. */
export const readOpening = objectParser(() => ({
  purpose: textUpTo(64),
  header: anything,
  protocol: optional(integer),
}));

/** The reply echoes `number`. */
export const readRequestFrame = objectParser(() => ({ number: integer, name: text, body: anything }));
export type LinkRequest = ReturnType<typeof readRequestFrame>;

/** Peers may not truncate error messages, so allow a full frame. */
const reason = textUpTo(2 ** 20);
const readValue = objectParser(() => ({ number: optional(integer), value: anything }));
const readFailure = objectParser(
  () => ({ number: optional(integer), code: text, message: reason, hint: optional(reason) }),
  'an answer',
);

/** A value or a FarmError's fields. Replies to a stream opening have no number. */
export type LinkReply = ReturnType<typeof readValue> | ReturnType<typeof readFailure>;

export function readReplyFrame(value: unknown): LinkReply {
  return isObject(value) && value['ok'] === true ? readValue(value) : readFailure(value);
}
