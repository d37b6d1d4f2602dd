// HTTP/1.1 server for boot files, the web UI and the control socket (RFC 9110, 9112).
import { createServer as createPlain, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createServer as createSecure } from 'node:https';
import type { Socket, Server as StreamServer } from 'node:net';
import { ipv4FromPeer } from '../../base/addresses.ts';
import { errorMessage, systemCode } from '../../base/errors.ts';
import type { Service } from '../../base/service.ts';
import { readTls, type TlsFiles, type TlsMaterial, watchTls } from './certificate.ts';
import { ChunkCache } from './chunk-cache.ts';
import { type ConnectionLimits, limitConnections } from './connection-limits.ts';
import { DownloadQueue } from './download-queue.ts';
import { type ExchangeLimits, type ExchangeOptions, HttpExchanges } from './exchange.ts';
import { type HttpEndpoint, listen, socketName } from './listen.ts';
import { backendPortHint, httpPortHint, httpsPortHint } from './port-hints.ts';
import { SendScheduler } from './send-scheduler.ts';
import { minBytesPerCheck, progressCheckIntervalMs } from './slow-transfers.ts';

export type { HttpRequest, HttpRoutes } from './exchange.ts';

export interface HttpLimits extends ConnectionLimits, ExchangeLimits {
  /** Timeout for request headers and the TLS handshake, in milliseconds. */
  readonly head: number;
  /** Idle timeout during a response, in milliseconds. Longer than a boot ROM pauses to decompress. */
  readonly idle: number;
  /** Keep-alive timeout in milliseconds. */
  readonly keepAlive: number;
  readonly progressCheckIntervalMs: number;
  /** Maximum pipelined requests per connection. */
  readonly pipelined: number;
  /** Grace period for active responses at shutdown, in milliseconds. */
  readonly closing: number;
}

const defaultLimits: HttpLimits = {
  connections: 8192,
  connectionsPerClient: 64,
  body: 1_048_576,
  head: 10_000,
  request: 30_000,
  idle: 120_000,
  keepAlive: 15_000,
  pace: minBytesPerCheck,
  progressCheckIntervalMs,
  pipelined: 32,
  closing: 5000,
};

/** State that the servers of one process can share. */
export interface HttpShared {
  readonly chunks: ChunkCache;
  readonly turns: SendScheduler;
}

export interface HttpTls extends TlsFiles {
  readonly port: number;
  /** Poll interval for the certificate and key files, in milliseconds. */
  readonly every?: number;
}

export type HttpServerOptions = HttpEndpoint &
  ExchangeOptions & {
    /** Certificate and port of a second listener on the same address, for the same routes. */
    readonly tls?: HttpTls | undefined;
    readonly shared?: HttpShared;
    /** The queue for large downloads, if the caller wants to see who waits. */
    readonly downloads?: DownloadQueue;
    /** Called for each new connection. Node.js accepts only one per event loop iteration, so more may be waiting. */
    readonly onConnection?: () => void;
    readonly limits?: Partial<HttpLimits>;
  };

/**
 * Starts the server. Throws `FarmError`: `port.taken`, `port.privilege`, `address.absent`, `port.failed`, and with
 * `tls` also `tls.absent`, `tls.unreadable`, `tls.certificate`, `tls.key`, `tls.mismatch`. An expired certificate is
 * served, and logged as an error.
 */
export async function startHttpServer(options: HttpServerOptions): Promise<Service> {
  const { log, clock } = options;
  const limits: HttpLimits = { ...defaultLimits, ...options.limits };
  const shared = options.shared ?? { chunks: new ChunkCache(clock), turns: new SendScheduler() };
  const downloads = options.downloads ?? new DownloadQueue(clock);
  const exchanges = new HttpExchanges(options, limits, shared.chunks, shared.turns, downloads);
  const admit = limitConnections(limits, options.proxySecret !== undefined, log, clock);
  const servers: Server[] = [];
  const sockets: string[] = [];
  let stopWatching = () => {};
  let closing: Promise<void> | undefined;

  async function startListener(server: Server, endpoint: HttpEndpoint, hint: (port: number) => string): Promise<void> {
    server.timeout = limits.idle;
    const queue = serializeRequests(limits.pipelined, async (request, response) => {
      await exchanges.answer(request, response, 'socketPath' in endpoint);
      if (closing !== undefined) server.closeIdleConnections();
    });
    server.on('request', queue);
    if (options.onConnection !== undefined) server.on('connection', options.onConnection);
    server.on('clientError', (error, socket: Socket) => {
      const rateLimitedLog = exchanges.logOf(ipv4FromPeer(socket.remoteAddress ?? ''));
      if (systemCode(error) !== 'ECONNRESET')
        rateLimitedLog('debug', 'http.malformed', { reason: errorMessage(error) });
      refuse(error, socket);
    });
    await listen(server, endpoint, hint);
    server.on('error', (error) => log('warn', 'http.socket', { reason: errorMessage(error) }));
    servers.push(server);
    sockets.push(socketName(server, endpoint));
  }

  async function close(): Promise<void> {
    stopWatching();
    clearInterval(progressTimer);
    const ended = servers.map((server) => new Promise<void>((resolve) => server.close(() => resolve())));
    for (const server of servers) server.closeIdleConnections();
    const grace = setTimeout(() => {
      for (const server of servers) server.closeAllConnections();
    }, limits.closing);
    await Promise.all(ended);
    clearTimeout(grace);
  }

  const progressTimer = setInterval(() => exchanges.abortSlowTransfers(), limits.progressCheckIntervalMs).unref();
  try {
    const plain = createPlain(timing(limits));
    plain.on('connection', admit);
    await startListener(plain, options, options.proxySecret === undefined ? httpPortHint : backendPortHint);
    if (options.tls !== undefined && !('socketPath' in options)) {
      const { tls } = options;
      const material = readTls(tls);
      const secure = createSecure({ ...timing(limits), handshakeTimeout: limits.head, ...pair(material) });
      secure.on('connection', admit);
      await startListener(secure, { address: options.address, port: tls.port }, httpsPortHint);
      const renewed = (next: TlsMaterial) => secure.setSecureContext(pair(next));
      stopWatching = watchTls({ files: tls, served: material, renewed, log, clock, every: tls.every });
    }
  } catch (error) {
    await close();
    throw error;
  }
  return {
    name: 'http',
    sockets,
    close: () => {
      closing ??= close();
      return closing;
    },
  };
}

function timing(limits: HttpLimits) {
  return {
    headersTimeout: limits.head,
    requestTimeout: 0, // bodies have their own limits: a timeout for POST, a minimum rate for uploads
    keepAliveTimeout: limits.keepAlive,
    connectionsCheckingInterval: Math.min(limits.head, 5000),
  };
}

function pair({ cert, key }: TlsMaterial) {
  return { cert, key };
}

/**
 * Rejects a malformed request and closes the connection. After a TLS error (ERR_SSL_, ERR_TLS_) no response is
 * possible.
 */
function refuse(error: Error, socket: Socket): void {
  const isHttp = /^(HPE_|ERR_HTTP_)/.test(systemCode(error) ?? '');
  if (isHttp && socket.writable)
    socket.end(`HTTP/1.1 ${malformedStatus(error)}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n`);
  else socket.destroy();
}

function malformedStatus(error: Error): string {
  switch (systemCode(error)) {
    case 'HPE_HEADER_OVERFLOW':
      return '431 Request Header Fields Too Large';
    case 'ERR_HTTP_REQUEST_TIMEOUT':
      return '408 Request Timeout';
    default:
      return '400 Bad Request';
  }
}

/**
 * Handles each connection's requests in sequence (RFC 9112 9.3.2). node:http emits pipelined requests all at once, and
 * each would hold a file open. Clients exceeding `maxPipelined` are disconnected.
 */
function serializeRequests(
  maxPipelined: number,
  answer: (request: IncomingMessage, response: ServerResponse) => Promise<void>,
) {
  const queues = new WeakMap<StreamServer | Socket, { tail: Promise<void>; length: number }>();
  return (request: IncomingMessage, response: ServerResponse): void => {
    const { socket } = request;
    const queue = queues.getOrInsertComputed(socket, () => ({ tail: Promise.resolve(), length: 0 }));
    if (queue.length > maxPipelined) {
      socket.destroy();
      return;
    }
    queue.length += 1;
    queue.tail = queue.tail.then(async () => {
      // A response queued behind one that closed the connection gets no socket and would never finish.
      if (!socket.destroyed && response.socket !== null) await answer(request, response);
      queue.length -= 1;
    });
  };
}
