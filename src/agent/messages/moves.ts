// The messages of a move: its handshake, and the two streams that carry the job, `move` and `pages`.
// cluster/balancing/handshake.ts has the rules of the handshake; each step goes over the link as a question.
import { WireError } from '../../base/errors.ts';
import { amount, type Fields, fields, flag, list, oneOf, perhaps, signed, text, whole } from '../../base/fields.ts';
import { moveReasons } from '../../cluster/balancing/balance.ts';
import type { MoveId, MoveMessage } from '../../cluster/balancing/handshake.ts';
import { type Offered, refusalReasons } from '../../cluster/balancing/job-admission.ts';
import { readJobId } from '../../cluster/job-id.ts';
import { nodeIdMax } from '../../cluster/map/map.ts';
import { type Call, readNothing } from './envelope.ts';
import { type JobSpec, readSpec } from './job-spec.ts';
import { type Luggage, readLuggage, readPositions, readVersions, type StreamPositions, type Versions } from './luggage.ts';

const bareKinds = ['accept', 'withdraw', 'stored', 'yours', 'running', 'returned'] as const;
/** Most characters of a sentence for people. */
const sentenceMax = 1000;
const codeMax = 64;

/** One step of the handshake, with details. */
export interface MoveWord {
  readonly message: MoveMessage;
  /** Versions of the source; only with an offer. */
  readonly versions?: Versions | undefined;
  /** The reason as a sentence; only with a refusal. */
  readonly detail?: string | undefined;
}

/** Tells the other side the next step of the handshake. */
export const moveCall: Call<MoveWord, void> = { name: 'move', question: readMoveWord, answer: readNothing };

/** Throws `WireError` `shape`. */
function readMoveWord(value: unknown): MoveWord {
  const from = fields(value, 'a message');
  return {
    message: readMessage(fields(from.get('message'), 'message')),
    versions: perhaps(from, 'versions', readVersions),
    detail: perhaps(from, 'detail', (all, name) => text(all, name, sentenceMax)),
  };
}

function readMessage(from: Fields): MoveMessage {
  const move = readMoveId(from);
  const kind = from.get('kind');
  if (kind === 'offer') return { kind, move, offered: readOffered(from.get('offered')) };
  if (kind === 'refuse') return { kind, move, why: oneOf(from, 'why', refusalReasons) };
  return { kind: oneOf(from, 'kind', bareKinds), move };
}

function readMoveId(from: Fields): MoveId {
  const move = fields(from.get('move'), 'move');
  return { from: node(move, 'from'), incarnation: whole(move, 'incarnation'), serial: whole(move, 'serial', 1) };
}

function readOffered(value: unknown): Offered {
  const from = fields(value, 'offered');
  const job = fields(from.get('job'), 'job');
  const traffic = fields(job.get('traffic'), 'traffic');
  const source = fields(from.get('source'), 'source');
  const memory = fields(source.get('memory'), 'memory');
  return {
    job: {
      id: readJobId(job, 'id'),
      home: node(job, 'home'),
      cpu: amount(job, 'cpu'),
      memory: amount(job, 'memory'),
      traffic: { node: node(traffic, 'node'), ratio: amount(traffic, 'ratio') },
    },
    source: {
      id: node(source, 'id'),
      cpus: whole(source, 'cpus', 1),
      speed: amount(source, 'speed'),
      wanted: amount(source, 'wanted'),
      memory: { total: amount(memory, 'total'), usable: signed(memory, 'usable') },
    },
    reason: oneOf(from, 'reason', moveReasons),
    nodes: whole(from, 'nodes', 1, nodeIdMax),
  };
}

function node(from: Fields, name: string): number {
  return whole(from, name, 1, nodeIdMax);
}

/** Purpose of the stream that brings a job: its header, then lines and images. */
export const movePurpose = 'move';
/** Purpose of each stream that brings pages of the job's memory. */
export const pagesPurpose = 'pages';

export interface MoveHeader {
  readonly move: MoveId;
  readonly spec: JobSpec;
  readonly luggage: Luggage;
}

export function readMoveHeader(value: unknown): MoveHeader {
  const from = fields(value, 'a move');
  return { move: readMoveId(from), spec: readSpec(from.get('spec')), luggage: readLuggage(from.get('luggage')) };
}

export interface PagesHeader {
  readonly move: MoveId;
}

export function readPagesHeader(value: unknown): PagesHeader {
  return { move: readMoveId(fields(value, 'pages')) };
}

/** The line that comes before the images of a frozen job. */
export interface ImagesHead {
  readonly positions: StreamPositions;
  /** Length of the images, in bytes. */
  readonly images: number;
  /** Length of the input that the job had not read, in bytes. */
  readonly unread: number;
  /** The images that follow after that, one by one. */
  readonly large: readonly { readonly name: string; readonly bytes: number }[];
}

/** Most bytes of the packed images: some 100 kB for most jobs, more for a job with thousands of mappings or files. */
export const imagesMax = 64 * 2 ** 20;
/** Most bytes of unread input. A pipe holds 64 KiB, and 1 MiB at most (pipe(7)). */
const unreadMax = 2 * 2 ** 20;
/** Most large images: as many as their line has room for. */
const largeMax = 500;

export function readImagesHead(value: unknown): ImagesHead {
  const from = fields(value, 'the images');
  const large = from.has('large') ? list(from, 'large', largeMax, readLarge) : [];
  return { positions: readPositions(from.get('positions')), images: whole(from, 'images', 0, imagesMax), unread: whole(from, 'unread', 0, unreadMax), large };
}

/** Returns true for a name that criu gives to images; none contains a directory. */
export function isImageName(name: string): boolean {
  return /^[A-Za-z0-9_][A-Za-z0-9._-]{0,254}$/.test(name);
}

function readLarge(value: unknown): ImagesHead['large'][number] {
  const from = fields(value, 'an image');
  const name = text(from, 'name');
  if (!isImageName(name)) throw new WireError('images.name', 0, `"${name.slice(0, 80)}" is no name of an image`);
  return { name, bytes: whole(from, 'bytes') };
}

/** The answer of the target on the stream of a move: a step succeeded, or the reason why it failed. */
export type Progress = { readonly ok: true } | { readonly ok: false; readonly code: string; readonly why: string };

export function readProgress(value: unknown): Progress {
  const from = fields(value, 'an answer');
  if (flag(from, 'ok')) return { ok: true };
  return { ok: false, code: text(from, 'code', codeMax), why: text(from, 'why', sentenceMax) };
}

/** Returns the answer as a line of JSON, cut to the lengths that `readProgress` takes. */
export function progressLine(progress: Progress): string {
  return `${JSON.stringify(progress.ok ? progress : { ...progress, code: progress.code.slice(0, codeMax), why: progress.why.slice(0, sentenceMax) })}\n`;
}
