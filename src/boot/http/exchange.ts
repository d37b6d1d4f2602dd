// Handles and logs one HTTP request.
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http';
import type { Ipv4 } from '../../base/addresses.ts';
import type { Clock } from '../../base/clock.ts';
import { errorMessage, FarmError, systemCode } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { fullBudget, spendToken } from '../../base/log-budget.ts';
import type { ChunkCache } from './chunk-cache.ts';
import type { DownloadQueue } from './download-queue.ts';
import { originOf, type RequestOrigin } from './forwarded.ts';
import { requestTarget } from './request-target.ts';
import { type HttpResponse, type SendContext, writeResponse } from './responses.ts';
import type { SendScheduler } from './send-scheduler.ts';
import { isTooSlow } from './slow-transfers.ts';
import { receiveUpload, type UploadTo } from './upload.ts';

export interface HttpRequest {
  readonly method: 'GET' | 'HEAD' | 'POST';
  /** Path of the request, as in `RequestTarget`. */
  readonly path: string;
  readonly query: URLSearchParams;
  /** Client address; undefined on the unix socket. */
  readonly client: Ipv4 | undefined;
  /** The client's TCP port; undefined behind a proxy. */
  readonly port?: number | undefined;
  /** True if the request came through a node's tunnel. */
  readonly isTunneled?: boolean;
  readonly headers: IncomingHttpHeaders;
  /** True if the client has sent the request by HTTPS, to this server or to its proxy. */
  readonly isEncrypted: boolean;
  /** Body of a POST; undefined for other methods. */
  readonly body: Buffer | undefined;
  /** Suspends the idle timeout until the route has answered, for work that has a time limit of its own. */
  readonly keepOpen?: () => void;
}

/** Returns the response, or undefined for 404. Routes may treat HEAD like GET. */
export type HttpRoutes = (request: HttpRequest) => Promise<HttpResponse | undefined>;

export interface ExchangeOptions {
  readonly routes: HttpRoutes;
  /** Selects paths whose requests are logged at debug level. */
  readonly isRoutine?: (path: string) => boolean;
  /** Whether an address belongs to the farm (default: all do). Logging for other addresses is rate-limited. */
  readonly isNode?: (client: Ipv4) => boolean;
  /** Returns the upload destination. If absent, PUT gets 403. */
  readonly upload?: UploadTo;
  /** Authenticates the local reverse proxy; see `originOf`. */
  readonly proxySecret?: string;
  readonly log: Log;
  readonly clock: Clock;
}

export interface ExchangeLimits {
  /** Maximum POST body in bytes. Nodes and the CLI post little. */
  readonly body: number;
  /** Timeout for a POST body, in milliseconds. */
  readonly request: number;
  /** See `minBytesPerCheck`. */
  readonly pace: number;
}

/** A request in progress. */
interface Exchange {
  readonly request: IncomingMessage;
  readonly response: ServerResponse;
  readonly client: Ipv4 | undefined;
  /** Body bytes transferred so far; undefined outside a transfer. */
  moved: number | undefined;
  seen: number | undefined;
  /** Set if the server aborted the request. */
  cut: string | undefined;
}

export class HttpExchanges {
  private readonly options: ExchangeOptions;
  private readonly limits: ExchangeLimits;
  private readonly chunks: ChunkCache;
  private readonly turns: SendScheduler;
  private readonly queue: DownloadQueue;
  private readonly active = new Set<Exchange>();
  private unknownClientBudget: ReturnType<typeof fullBudget>;

  constructor(
    options: ExchangeOptions,
    limits: ExchangeLimits,
    chunks: ChunkCache,
    turns: SendScheduler,
    queue: DownloadQueue,
  ) {
    this.options = options;
    this.limits = limits;
    this.chunks = chunks;
    this.turns = turns;
    this.queue = queue;
    this.unknownClientBudget = fullBudget(options.clock.now());
  }

  /** Aborts transfers with too little progress since the last call. */
  abortSlowTransfers(): void {
    for (const exchange of this.active) {
      const { moved, seen } = exchange;
      if (moved === undefined) continue;
      if (isTooSlow({ moved, seen }, this.limits.pace)) {
        exchange.cut = 'too slow';
        exchange.request.socket.destroy();
      }
      exchange.seen = moved;
    }
  }

  /** Returns the logger for a client, rate-limited for unknown machines. */
  logOf(client: Ipv4 | undefined): Log {
    const { log, clock, isNode } = this.options;
    if (client === undefined || isNode === undefined || isNode(client)) return log;
    return (level, event, fields) => {
      const { allowed, suppressed, next } = spendToken(this.unknownClientBudget, clock.now());
      this.unknownClientBudget = next;
      if (allowed) log(level, event, suppressed === 0 ? fields : { ...fields, suppressed });
    };
  }

  /** Handles one request and resolves when the connection is free. Never rejects. */
  async answer(request: IncomingMessage, response: ServerResponse, isControl: boolean): Promise<void> {
    const { clock, isRoutine, proxySecret } = this.options;
    const startedAt = clock.now();
    const origin = isControl
      ? ({ kind: 'peer', client: undefined } as const)
      : originOf(request.socket.remoteAddress, request.headers, proxySecret);
    const client = origin.kind === 'unnamed' ? undefined : origin.client;
    const path = requestTarget(request.url ?? '')?.path;
    const logFields = { client, method: request.method, path: printable(path ?? request.url ?? '') };
    const closed = new Promise<void>((resolve) => response.once('close', resolve));
    response.on('error', () => {}); // logged below as aborted
    const exchange: Exchange = { request, response, client, moved: undefined, seen: undefined, cut: undefined };
    const sending = this.sendContext(exchange);
    this.active.add(exchange);
    let bytes = 0;
    let isPart = false;
    try {
      const chosen =
        origin.kind === 'unnamed'
          ? ({ kind: 'error', status: 400, message: 'The proxy did not send the client address' } as const)
          : await this.route(exchange, isControl, cameEncrypted(request, origin));
      isPart = chosen?.kind === 'part';
      if (chosen !== undefined) bytes = await writeResponse(chosen, request, response, sending);
    } catch (error) {
      const stack =
        error instanceof FarmError || systemCode(error) !== undefined || !(error instanceof Error)
          ? undefined
          : error.stack;
      const hint = error instanceof FarmError ? error.hint : undefined;
      this.options.log('error', 'http.failed', { ...logFields, reason: errorMessage(error), hint, stack });
      if (response.headersSent) response.destroy();
      else
        bytes = await writeResponse(
          { kind: 'error', status: 500, message: 'The server could not answer this; see its log' },
          request,
          response,
          sending,
        );
    }
    await closed;
    this.active.delete(exchange);
    // CLI requests on the control socket, and the many parts of a file, are not worth logging.
    const routine = isControl || isPart || (path !== undefined && isRoutine?.(path) === true);
    const rateLimitedLog = this.logOf(client);
    rateLimitedLog(routine ? 'debug' : 'info', 'http.done', {
      ...logFields,
      status: response.headersSent ? response.statusCode : undefined,
      bytes,
      seconds: (clock.now() - startedAt) / 1000,
      aborted: response.writableFinished ? undefined : true,
      reason: exchange.cut,
    });
  }

  private sendContext(exchange: Exchange): SendContext {
    const { client, request } = exchange;
    // Ranges never wait: they go to the nodes that pass a boot pack or a root on to all others.
    const neverWaits = client === undefined || request.headers.range !== undefined;
    return {
      chunks: this.chunks,
      turns: this.turns,
      joinQueue: neverWaits ? undefined : () => this.queue.join(client),
      progress: (bytes, isHeldBack) => {
        exchange.moved = bytes;
        if (isHeldBack) exchange.seen = undefined; // the server is slow, not the client
      },
    };
  }

  /** Returns the response, or undefined if the client disconnected mid-request. */
  private async route(exchange: Exchange, isControl: boolean, isEncrypted: boolean): Promise<HttpResponse | undefined> {
    const { request, response, client } = exchange;
    const { method } = request;
    const target = requestTarget(request.url ?? '');
    if (target === undefined) return { kind: 'error', status: 400, message: 'Invalid request path' };
    if (method === 'PUT') return this.handleUpload(exchange, target.path);
    if (method !== 'GET' && method !== 'HEAD' && method !== 'POST') {
      response.setHeader('Allow', 'GET, HEAD, POST, PUT');
      return { kind: 'error', status: 405, message: `${method} is not served here` };
    }
    if (!isControl && client === undefined) return { kind: 'error', status: 400, message: 'Only IPv4 is served here' };
    const body = method === 'POST' ? await readBody(request, this.limits) : undefined;
    if (body === 'gone') return undefined;
    if (body === 'too large' || body === 'too slow') {
      response.setHeader('Connection', 'close'); // the rest of the body is not worth reading
      return body === 'too large'
        ? { kind: 'error', status: 413, message: `A request body may have at most ${this.limits.body} bytes` }
        : { kind: 'error', status: 408, message: 'The body did not come in time' };
    }
    const { socket } = request;
    const idleMs = socket.timeout ?? 0;
    const found = await this.options
      .routes({
        method,
        path: target.path,
        query: target.query,
        client,
        port: this.options.proxySecret === undefined ? request.socket.remotePort : undefined,
        headers: request.headers,
        isEncrypted,
        body,
        keepOpen: () => void socket.setTimeout(0),
      })
      .finally(() => {
        if (socket.timeout === 0) socket.setTimeout(idleMs);
      });
    return found ?? { kind: 'error', status: 404, message: `There is nothing at ${printable(target.path)}` };
  }

  private async handleUpload(exchange: Exchange, path: string): Promise<HttpResponse | undefined> {
    const { request, response, client } = exchange;
    const place = client === undefined ? undefined : this.options.upload?.(client);
    exchange.moved = 0;
    const taken = await receiveUpload(place, path, request, (bytes) => {
      exchange.moved = bytes;
    });
    exchange.moved = undefined;
    if (taken.kind === 'gone') return undefined;
    if (taken.kind === 'refused') {
      response.setHeader('Connection', 'close');
      return { kind: 'error', status: taken.status, message: taken.message };
    }
    this.options.log('info', 'http.upload', { client, file: printable(taken.name), bytes: taken.bytes });
    return { kind: 'text', status: 201, text: `${taken.bytes} bytes are kept\n` };
  }
}

function cameEncrypted({ headers, socket }: IncomingMessage, origin: RequestOrigin): boolean {
  return origin.kind === 'forwarded' ? headers['x-forwarded-proto'] === 'https' : 'encrypted' in socket;
}

/** Uses events, because leaving a `for await` early would close the connection before the error response. */
function readBody(
  request: IncomingMessage,
  limits: ExchangeLimits,
): Promise<Buffer | 'too large' | 'too slow' | 'gone'> {
  return new Promise((resolve) => {
    const late = setTimeout(() => resolve('too slow'), limits.request);
    request.once('close', () => clearTimeout(late));
    let chunks: Buffer[] = [];
    let length = 0;
    request.on('data', (chunk: Buffer) => {
      length += chunk.length;
      if (length <= limits.body) {
        chunks.push(chunk);
      } else {
        chunks = []; // discard the rest of the body until the response is sent
        resolve('too large');
      }
    });
    request.once('end', () => {
      clearTimeout(late);
      resolve(Buffer.concat(chunks));
    });
    request.once('error', () => resolve('gone'));
    request.once('close', () => resolve('gone'));
  });
}

/** Sanitizes untrusted text for a terminal. */
function printable(text: string): string {
  return text.replace(/\p{C}/gu, '?').slice(0, 400);
}
