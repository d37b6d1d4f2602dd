// Writes HTTP responses. All but event streams have a Content-Length and are not chunked, as UEFI clients require
// (edk2#9920).
import { createHash } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { openBelow } from '../../base/files/open-below.ts';
import { type ChunkCache, chunkBytes } from './chunk-cache.ts';
import { maxUnqueuedBytes, type QueuedDownload } from './download-queue.ts';
import { type EventSource, sendEvents } from './events.ts';
import { type Representation, select } from './ranges.ts';
import type { SendScheduler } from './send-scheduler.ts';

export type HttpResponse = HttpContent & { readonly headers?: Readonly<Record<string, string>> };

type HttpContent =
  /** The regular file `path` below `directory`, or 404. Symlinks cannot escape the directory. */
  | { readonly kind: 'file'; readonly directory: string; readonly path: string; readonly type?: string }
  /** The buffer must never change, since its ETag is computed once. */
  | { readonly kind: 'bytes'; readonly bytes: Buffer; readonly type: string }
  /** The requested range of a file of `size` bytes, which the route has read. */
  | { readonly kind: 'part'; readonly bytes: Buffer; readonly first: number; readonly size: number }
  /** `type` defaults to plain text. */
  | { readonly kind: 'text'; readonly text: string; readonly type?: string; readonly status?: number }
  | { readonly kind: 'json'; readonly value: unknown; readonly status?: number }
  | { readonly kind: 'events'; readonly source: EventSource }
  /** A status of 400 to 599, with a message for the user. */
  | { readonly kind: 'error'; readonly status: number; readonly message: string; readonly hint?: string };

export interface SendContext {
  readonly chunks: ChunkCache;
  readonly turns: SendScheduler;
  /** Queues a large download; undefined if this request never waits. */
  readonly joinQueue: (() => QueuedDownload) | undefined;
  /** Called with the total body bytes written to the socket so far, and whether the queue holds the rest back. */
  readonly progress: (bytes: number, isHeldBack: boolean) => void;
}

const plainText = 'text/plain; charset=utf-8';

/**
 * Content types by file extension. EDK2 uses them to recognize programs and disk images when the name is inconclusive
 * (UEFI 2.10, 24.7.3).
 */
const contentTypes: Readonly<Record<string, string>> = {
  cfg: plainText,
  css: 'text/css; charset=utf-8',
  efi: 'application/efi',
  html: 'text/html; charset=utf-8',
  img: 'application/vnd.efi-img',
  ipxe: plainText,
  iso: 'application/vnd.efi-iso',
  js: 'text/javascript; charset=utf-8',
  json: 'application/json',
  png: 'image/png',
  svg: 'image/svg+xml',
  txt: plainText,
};

/**
 * Writes the response and returns the body length. On a read error, closes the connection and throws. A client
 * disconnect is not an error.
 */
export async function writeResponse(
  answer: HttpResponse,
  request: IncomingMessage,
  response: ServerResponse,
  sending: SendContext,
): Promise<number> {
  for (const [name, value] of Object.entries(answer.headers ?? {})) response.setHeader(name, value);
  switch (answer.kind) {
    case 'events':
      return sendEvents(answer.source, request, response);
    case 'file': {
      const found = await openBelow(answer.directory, answer.path);
      if (found === undefined)
        return writeResponse(
          { kind: 'error', status: 404, message: 'There is no such file' },
          request,
          response,
          sending,
        );
      const { handle, stats } = found;
      try {
        const etag = `"${stats.size.toString(16)}-${stats.mtimeMs.toString(16)}-${stats.ino.toString(16)}"`;
        const type =
          answer.type ?? contentTypes[answer.path.split('.').at(-1)?.toLowerCase() ?? ''] ?? 'application/octet-stream';
        const part = writeHeaders(request, response, { size: stats.size, etag, modified: stats.mtimeMs }, type);
        return part === undefined
          ? finish(response)
          : await send((index) => sending.chunks.get(found, index), part, response, sending);
      } finally {
        await handle.close();
      }
    }
    case 'bytes': {
      const { bytes, type } = answer;
      const etag = etagOf(bytes);
      const part = writeHeaders(request, response, { size: bytes.length, etag, modified: undefined }, type);
      const getChunk = (index: number) => bytes.subarray(index * chunkBytes, (index + 1) * chunkBytes);
      return part === undefined ? finish(response) : send(getChunk, part, response, sending);
    }
    case 'part': {
      const { bytes, first, size } = answer;
      response.writeHead(206, {
        'Content-Range': `bytes ${first}-${first + bytes.length - 1}/${size}`,
        'Content-Length': bytes.length,
      });
      return finish(response, bytes);
    }
    case 'text':
      return sendText(request, response, answer.status ?? 200, answer.type ?? plainText, answer.text);
    case 'json':
      return sendText(request, response, answer.status ?? 200, 'application/json', `${JSON.stringify(answer.value)}\n`);
    case 'error':
      return sendText(
        request,
        response,
        answer.status,
        plainText,
        [answer.message, answer.hint, ''].filter((line) => line !== undefined).join('\n'),
      );
  }
}

/** Hashing an initramfs for each PC would block the event loop. */
const etags = new WeakMap<Buffer, string>();

function etagOf(bytes: Buffer): string {
  const etag = etags.get(bytes) ?? `"${createHash('sha256').update(bytes).digest('base64url').slice(0, 22)}"`;
  etags.set(bytes, etag);
  return etag;
}

function sendText(
  request: IncomingMessage,
  response: ServerResponse,
  status: number,
  type: string,
  text: string,
): number {
  const body = Buffer.from(text);
  response.writeHead(status, { 'Content-Type': type, 'Content-Length': body.length });
  return finish(response, request.method === 'HEAD' ? undefined : body);
}

function finish(response: ServerResponse, body?: Buffer): number {
  response.end(body);
  return body?.length ?? 0;
}

/** Both ends are inclusive. */
interface ByteRange {
  readonly first: number;
  readonly last: number;
}

/** Returns the byte range to send after the headers, if any. */
function writeHeaders(
  request: IncomingMessage,
  response: ServerResponse,
  of: Representation,
  type: string,
): ByteRange | undefined {
  const commonHeaders = {
    ETag: of.etag,
    'Accept-Ranges': 'bytes',
    ...(of.modified === undefined ? {} : { 'Last-Modified': new Date(of.modified).toUTCString() }),
  };
  const selection = select(request.method, request.headers, of);
  if (selection.status === 304) {
    response.writeHead(304, commonHeaders);
    return undefined;
  }
  if (selection.status === 416) {
    response.writeHead(416, { ...commonHeaders, 'Content-Range': `bytes */${of.size}`, 'Content-Length': 0 });
    return undefined;
  }
  const { first, last } = selection.status === 206 ? selection : { first: 0, last: of.size - 1 };
  const range = selection.status === 206 ? { 'Content-Range': `bytes ${first}-${last}/${of.size}` } : {};
  response.writeHead(selection.status, {
    ...commonHeaders,
    ...range,
    'Content-Type': type,
    'Content-Length': last - first + 1,
  });
  return request.method === 'HEAD' || of.size === 0 ? undefined : { first, last };
}

/** Sends `part` one chunk at a time, waiting for each to be flushed. Returns the bytes sent. */
async function send(
  getChunk: (index: number) => Buffer | Promise<Buffer>,
  part: ByteRange,
  response: ServerResponse,
  sending: SendContext,
): Promise<number> {
  const { turns, progress } = sending;
  let at = part.first;
  let sentBytes = 0;
  const queued = part.last - part.first < maxUnqueuedBytes ? undefined : sending.joinQueue?.();
  if (queued !== undefined) response.once('close', queued.leave);
  progress(0, false);
  turns.enter();
  try {
    while (at <= part.last) {
      const grant = await queued?.next(sentBytes);
      const isTrickle = grant?.isTrickle === true;
      // A trickle is tiny and must not be late, so it does not wait for a turn.
      const share = isTrickle ? chunkBytes : await turns.next();
      const index = Math.floor(at / chunkBytes);
      const start = at - index * chunkBytes;
      const rest = (await getChunk(index)).subarray(start, start + part.last + 1 - at);
      const bytes = rest.subarray(0, Math.min(share, grant?.maxBytes ?? share));
      if (!(await writeChunk(response, bytes))) return at - part.first; // client disconnected
      sentBytes = bytes.length;
      at += sentBytes;
      progress(at - part.first, isTrickle);
    }
  } catch (error) {
    response.destroy(); // the client would mistake the next response for the rest of this file
    throw error;
  } finally {
    turns.leave();
    queued?.leave();
  }
  response.end();
  return at - part.first;
}

/** Resolves to true once the kernel has accepted the bytes, or false if the client disconnected. */
function writeChunk(response: ServerResponse, bytes: Buffer): Promise<boolean> {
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
