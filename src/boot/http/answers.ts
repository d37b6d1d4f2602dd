// Writes the answers of HTTP routes. All but events have a Content-Length and are not chunked, as UEFI clients need (edk2#9920).
import { createHash } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { openBelow } from '../../base/below.ts';
import { type EventSource, sendEvents } from './events.ts';
import { type Pieces, pieceBytes } from './pieces.ts';
import { type Representation, select } from './ranges.ts';
import type { SendTurns } from './send-turns.ts';

export type HttpAnswer = HttpContent & { readonly headers?: Readonly<Record<string, string>> };

type HttpContent =
  /** The regular file `path` below `directory`, which no symlink in it can leave; 404 if there is none. */
  | { readonly kind: 'file'; readonly directory: string; readonly path: string; readonly type?: string }
  | { readonly kind: 'bytes'; readonly bytes: Buffer; readonly type: string }
  /** Text; its type is by default plain text. */
  | { readonly kind: 'text'; readonly text: string; readonly type?: string; readonly status?: number }
  | { readonly kind: 'json'; readonly value: unknown; readonly status?: number }
  | { readonly kind: 'events'; readonly source: EventSource }
  /** An error: a status of 400 to 599, and a sentence for the person who reads the client's screen. */
  | { readonly kind: 'error'; readonly status: number; readonly message: string; readonly hint?: string };

/** Parts of the server that sending an answer uses. */
export interface AnswerSending {
  readonly pieces: Pieces;
  readonly turns: SendTurns;
  /** Called as the client takes the body, with all bytes of the body that the system has taken so far. */
  readonly progress: (bytes: number) => void;
}

const plainText = 'text/plain; charset=utf-8';

/**
 * Content types by the end of the file's name. EDK2 takes a file for a program or a disk image by these types when its name does not say (UEFI 2.10, 24.7.3).
 */
const types: Readonly<Record<string, string>> = {
  cfg: plainText,
  css: 'text/css; charset=utf-8',
  efi: 'application/efi',
  html: 'text/html; charset=utf-8',
  img: 'application/vnd.efi-img',
  ipxe: plainText,
  iso: 'application/vnd.efi-iso',
  js: 'text/javascript; charset=utf-8',
  json: 'application/json',
  svg: 'image/svg+xml',
  txt: plainText,
};

/**
 * Writes the whole answer and returns the number of bytes of its body. Throws when the file cannot be read to its end, with the connection closed so that the
 * client notices. A client that goes away is no error.
 */
export async function writeAnswer(answer: HttpAnswer, request: IncomingMessage, response: ServerResponse, sending: AnswerSending): Promise<number> {
  for (const [name, value] of Object.entries(answer.headers ?? {})) response.setHeader(name, value);
  switch (answer.kind) {
    case 'events':
      return sendEvents(answer.source, request, response);
    case 'file': {
      const found = await openBelow(answer.directory, answer.path);
      if (found === undefined) return writeAnswer({ kind: 'error', status: 404, message: 'There is no such file' }, request, response, sending);
      const { handle, stats } = found;
      try {
        const etag = `"${stats.size.toString(16)}-${stats.mtimeMs.toString(16)}-${stats.ino.toString(16)}"`;
        const type = answer.type ?? types[answer.path.split('.').at(-1)?.toLowerCase() ?? ''] ?? 'application/octet-stream';
        const part = begin(request, response, { size: stats.size, etag, modified: stats.mtimeMs }, type);
        return part === undefined ? finish(response) : await send((index) => sending.pieces.get(found, index), part, response, sending);
      } finally {
        await handle.close();
      }
    }
    case 'bytes': {
      const { bytes, type } = answer;
      const etag = `"${createHash('sha256').update(bytes).digest('base64url').slice(0, 22)}"`;
      const part = begin(request, response, { size: bytes.length, etag, modified: undefined }, type);
      const piece = (index: number) => bytes.subarray(index * pieceBytes, (index + 1) * pieceBytes);
      return part === undefined ? finish(response) : send(piece, part, response, sending);
    }
    case 'text':
      return whole(request, response, answer.status ?? 200, answer.type ?? plainText, answer.text);
    case 'json':
      return whole(request, response, answer.status ?? 200, 'application/json', `${JSON.stringify(answer.value)}\n`);
    case 'error':
      return whole(request, response, answer.status, plainText, [answer.message, answer.hint, ''].filter((line) => line !== undefined).join('\n'));
  }
}

function whole(request: IncomingMessage, response: ServerResponse, status: number, type: string, text: string): number {
  const body = Buffer.from(text);
  response.writeHead(status, { 'Content-Type': type, 'Content-Length': body.length });
  return finish(response, request.method === 'HEAD' ? undefined : body);
}

function finish(response: ServerResponse, body?: Buffer): number {
  response.end(body);
  return body?.length ?? 0;
}

/** Bytes of a representation, from `first` to `last`, both included. */
interface Part {
  readonly first: number;
  readonly last: number;
}

/** Writes the head. Returns the bytes of the representation that are to follow, or undefined if none are. */
function begin(request: IncomingMessage, response: ServerResponse, of: Representation, type: string): Part | undefined {
  const about = {
    ETag: of.etag,
    'Accept-Ranges': 'bytes',
    ...(of.modified === undefined ? {} : { 'Last-Modified': new Date(of.modified).toUTCString() }),
  };
  const selection = select(request.method, request.headers, of);
  if (selection.status === 304) {
    response.writeHead(304, about);
    return undefined;
  }
  if (selection.status === 416) {
    response.writeHead(416, { ...about, 'Content-Range': `bytes */${of.size}`, 'Content-Length': 0 });
    return undefined;
  }
  const { first, last } = selection.status === 206 ? selection : { first: 0, last: of.size - 1 };
  const range = selection.status === 206 ? { 'Content-Range': `bytes ${first}-${last}/${of.size}` } : {};
  response.writeHead(selection.status, { ...about, ...range, 'Content-Type': type, 'Content-Length': last - first + 1 });
  return request.method === 'HEAD' || of.size === 0 ? undefined : { first, last };
}

/** Sends `part` piece by piece, each when the one before has left this process. Returns the number of bytes that did. */
async function send(piece: (index: number) => Buffer | Promise<Buffer>, part: Part, response: ServerResponse, sending: AnswerSending): Promise<number> {
  const { turns, progress } = sending;
  let at = part.first;
  progress(0);
  turns.enter();
  try {
    while (at <= part.last) {
      const index = Math.floor(at / pieceBytes);
      const start = at - index * pieceBytes;
      const rest = (await piece(index)).subarray(start, start + part.last + 1 - at);
      const bytes = rest.subarray(0, await turns.next());
      if (!(await hasTaken(response, bytes))) return at - part.first; // the client went away
      at += bytes.length;
      progress(at - part.first);
    }
  } catch (error) {
    response.destroy(); // the next answer on this connection would be taken for the rest of this file
    throw error;
  } finally {
    turns.leave();
  }
  response.end();
  return at - part.first;
}

/** Writes the bytes and returns true if the system took them for this client; false if the client went away, however that shows. */
function hasTaken(response: ServerResponse, bytes: Buffer): Promise<boolean> {
  return new Promise((resolve) => {
    const gone = () => resolve(false);
    response.once('close', gone);
    response.write(bytes, (error) => {
      response.off('close', gone);
      resolve(error === undefined || error === null);
    });
    if (response.destroyed || response.socket?.destroyed === true) gone(); // there will be no `close` event
  });
}
