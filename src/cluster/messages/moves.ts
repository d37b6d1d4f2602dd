// The messages of a move: its handshake, and the two streams that carry the job, `move` and `pages`.
// cluster/balancing/handshake.ts has the rules of the handshake; each step goes over the link as a question.

import { amount, fields, flag, oneOf, signed, text, whole } from '../../base/fields.ts';
import type { MoveMessage } from '../balancing/handshake.ts';
import { refusalReasons } from '../balancing/job-admission.ts';
import { moveReasons } from '../balancing/situation.ts';
import { readJobId } from '../job-id.ts';
import { callOf, readNothing } from './envelope.ts';
import { nodeId, readSpec } from './job-spec.ts';
import { readLuggage, readPositions, readVersions } from './luggage.ts';
import { inner, listOf, optional, shape, tested, textUpTo, wholeIn, withDefault, wordOf } from './shapes.ts';

/** Most characters of a sentence for people, and of an error's code. */
const [sentenceMax, codeMax] = [1000, 64];

const move = inner({ from: nodeId, incarnation: whole, serial: wholeIn(1) });

const offered = inner({
  job: inner({ id: readJobId, home: nodeId, cpu: amount, memory: amount, traffic: inner({ node: nodeId, ratio: amount }) }),
  source: inner({ id: nodeId, cpus: wholeIn(1), speed: amount, wanted: amount, memory: inner({ total: amount, usable: signed }) }),
  reason: wordOf(moveReasons),
  nodes: nodeId,
});

function readMessage(value: unknown): MoveMessage {
  const from = fields(value, 'message');
  const kind = oneOf(from, 'kind', ['offer', 'refuse', 'accept', 'withdraw', 'stored', 'yours', 'running', 'returned']);
  if (kind === 'offer') return { kind, move: move(from, 'move'), offered: offered(from, 'offered') };
  return kind === 'refuse' ? { kind, move: move(from, 'move'), why: oneOf(from, 'why', refusalReasons) } : { kind, move: move(from, 'move') };
}

/** Tells the other side the next step of the handshake. An offer has the `versions` of the source, and a refusal may have its reason as a `detail`. */
export const moveCall = callOf(
  'move',
  shape({ message: inner(readMessage), versions: optional(inner(readVersions)), detail: optional(textUpTo(sentenceMax)) }),
  readNothing,
);

/** Purpose of the stream that brings a job: its header, then lines and images. */
export const movePurpose = 'move';
export const readMoveHeader = shape({ move, spec: inner(readSpec), luggage: inner(readLuggage) });
export type MoveHeader = ReturnType<typeof readMoveHeader>;

/** Purpose of each stream that brings pages of the job's memory. */
export const pagesPurpose = 'pages';
export const readPagesHeader = shape({ move });
export type PagesHeader = ReturnType<typeof readPagesHeader>;

/** Most bytes of the packed images: some 100 kB for most jobs, more for a job with thousands of mappings or files. */
export const imagesMax = 64 * 2 ** 20;

/** Returns true for a name that criu gives to images; none contains a directory. */
export function isImageName(name: string): boolean {
  return /^[A-Za-z0-9_][A-Za-z0-9._-]{0,254}$/.test(name);
}

/** Reads the line that comes before the images of a frozen job. */
export const readImagesHead = shape({
  positions: inner(readPositions),
  /** Length of the packed images, in bytes. */
  images: wholeIn(0, imagesMax),
  /** Length of the input that the job had not read, in bytes. A pipe holds 64 KiB, and 1 MiB at most (pipe(7)). */
  unread: wholeIn(0, 2 * 2 ** 20),
  /** The images that follow after that, one by one: as many as this line has room for. */
  large: withDefault(listOf(500, inner({ name: tested(text, isImageName, 'no name of an image'), bytes: whole })), []),
});
export type ImagesHead = ReturnType<typeof readImagesHead>;

const readFailure = shape({ code: textUpTo(codeMax), why: textUpTo(sentenceMax) });

/** The answer of the target on the stream of a move: a step succeeded, or the reason why it failed. */
export type Progress = { readonly ok: true } | ({ readonly ok: false } & ReturnType<typeof readFailure>);

export function readProgress(value: unknown): Progress {
  return flag(fields(value, 'an answer'), 'ok') ? { ok: true } : { ok: false, ...readFailure(value) };
}

/** Returns the answer as a line of JSON, cut to the lengths that `readProgress` takes. */
export function progressLine(progress: Progress): string {
  return `${JSON.stringify(progress.ok ? progress : { ...progress, code: progress.code.slice(0, codeMax), why: progress.why.slice(0, sentenceMax) })}\n`;
}
