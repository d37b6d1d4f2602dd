// The HTTP/1.1 server of boot files, of the page and of the local control socket: RFC 9110 and 9112.
import { createServer as createPlain, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createServer as createSecure } from 'node:https';
import type { Socket, Server as StreamServer } from 'node:net';
import { ipv4FromPeer } from '../../base/addresses.ts';
import { sentence, systemCode } from '../../base/errors.ts';
import type { Service } from '../../base/service.ts';
import { readTls, type TlsFiles, type TlsMaterial, watchTls } from './certificate.ts';
import { type ConnectionLimits, limitConnections } from './connection-limits.ts';
import { type ExchangeLimits, type ExchangeOptions, HttpExchanges } from './exchange.ts';
import { type HttpPlace, listen, socketName } from './listen.ts';
import { paceBytes, paceEvery } from './pace.ts';
import { Pieces } from './pieces.ts';
import { SendTurns } from './send-turns.ts';

export type { HttpRequest, HttpRoutes } from './exchange.ts';

export interface HttpLimits extends ConnectionLimits, ExchangeLimits {
  /** Time for the head of a request, and for the TLS handshake before the first, in milliseconds. */
  readonly head: number;
  /** Time without a byte in either direction while an answer is under way, in milliseconds: longer than a ROM needs to unpack what it has. */
  readonly idle: number;
  /** Time for which a connection is kept for the next request, in milliseconds. */
  readonly keepAlive: number;
  /** Pause between two looks at how far each download has come, in milliseconds. */
  readonly paceEvery: number;
  /** Number of requests that a client may send before the first is answered. */
  readonly pipelined: number;
  /** Time that answers under way get to end when the server closes, in milliseconds. */
  readonly closing: number;
}

const defaultLimits: HttpLimits = {
  connections: 2048,
  connectionsPerClient: 64,
  body: 1_048_576,
  head: 10_000,
  request: 30_000,
  idle: 120_000,
  keepAlive: 15_000,
  pace: paceBytes,
  paceEvery,
  pipelined: 32,
  closing: 5000,
};

/** Parts that several servers of one process can share: the files in memory, and the turns at sending. */
export interface HttpShared {
  readonly pieces: Pieces;
  readonly turns: SendTurns;
}

export interface HttpTls extends TlsFiles {
  readonly port: number;
  /** Pause between two looks at the files of certificate and key, in milliseconds. */
  readonly every?: number;
}

export type HttpServerOptions = HttpPlace &
  ExchangeOptions & {
    /** Certificate and port of a second listener on the same address, for the same routes. */
    readonly tls?: HttpTls | undefined;
    readonly shared?: HttpShared;
    readonly limits?: Partial<HttpLimits>;
  };

/**
 * Starts the server. Throws `FarmError`: `port.taken`, `port.privilege`, `address.absent`, `port.failed`, and with `tls` also `tls.absent`, `tls.unreadable`,
 * `tls.certificate`, `tls.key`, `tls.mismatch`. An expired certificate is served, and logged as an error.
 */
export async function startHttpServer(options: HttpServerOptions): Promise<Service> {
  const { log, clock } = options;
  const limits: HttpLimits = { ...defaultLimits, ...options.limits };
  const shared = options.shared ?? { pieces: new Pieces(clock), turns: new SendTurns() };
  const exchanges = new HttpExchanges(options, limits, shared.pieces, shared.turns);
  const admit = limitConnections(limits, options.proxySecret !== undefined, log, clock);
  const servers: Server[] = [];
  const sockets: string[] = [];
  let stopWatching = () => {};
  let closing: Promise<void> | undefined;

  async function begin(server: Server, place: HttpPlace): Promise<void> {
    server.timeout = limits.idle;
    const queue = openQueue(limits.pipelined, async (request, response) => {
      await exchanges.answer(request, response, 'socketPath' in place);
      if (closing !== undefined) server.closeIdleConnections();
    });
    server.on('request', queue);
    server.on('clientError', (error, socket: Socket) => {
      const logBounded = exchanges.logOf(ipv4FromPeer(socket.remoteAddress ?? ''));
      if (systemCode(error) !== 'ECONNRESET') logBounded('debug', 'http.malformed', { reason: sentence(error) });
      refuse(error, socket);
    });
    await listen(server, place);
    server.on('error', (error) => log('warn', 'http.socket', { reason: sentence(error) }));
    servers.push(server);
    sockets.push(socketName(server, place));
  }

  async function close(): Promise<void> {
    stopWatching();
    clearInterval(looking);
    const ended = servers.map((server) => new Promise<void>((resolve) => server.close(() => resolve())));
    for (const server of servers) server.closeIdleConnections();
    const grace = setTimeout(() => {
      for (const server of servers) server.closeAllConnections();
    }, limits.closing);
    await Promise.all(ended);
    clearTimeout(grace);
  }

  const looking = setInterval(() => exchanges.endTheSlow(), limits.paceEvery).unref();
  try {
    const plain = createPlain(timing(limits));
    plain.on('connection', admit);
    await begin(plain, options);
    if (options.tls !== undefined && !('socketPath' in options)) {
      const { tls } = options;
      const material = readTls(tls);
      const secure = createSecure({ ...timing(limits), handshakeTimeout: limits.head, ...pair(material) });
      secure.on('connection', admit);
      await begin(secure, { address: options.address, port: tls.port });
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
    requestTimeout: 0, // bodies have limits of their own: a POST a time, an upload a pace
    keepAliveTimeout: limits.keepAlive,
    connectionsCheckingInterval: Math.min(limits.head, 5000),
  };
}

function pair({ cert, key }: TlsMaterial) {
  return { cert, key };
}

/** Answers bytes that were no request, and closes the connection. A client that speaks no TLS either (ERR_SSL_, ERR_TLS_) could not read an answer. */
function refuse(error: Error, socket: Socket): void {
  const isHttp = /^(HPE_|ERR_HTTP_)/.test(systemCode(error) ?? '');
  if (isHttp && socket.writable) socket.end(`HTTP/1.1 ${malformedStatus(error)}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n`);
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
 * Returns a handler that answers the requests of one connection one after the other (RFC 9112 9.3.2): node:http hands over all requests that a client has
 * pipelined at once, and each would hold a file open. A client that sends more than `most` ahead is cut off.
 */
function openQueue(most: number, answer: (request: IncomingMessage, response: ServerResponse) => Promise<void>) {
  const queues = new WeakMap<StreamServer | Socket, { tail: Promise<void>; length: number }>();
  return (request: IncomingMessage, response: ServerResponse): void => {
    const { socket } = request;
    const queue = queues.get(socket) ?? { tail: Promise.resolve(), length: 0 };
    queues.set(socket, queue);
    if (queue.length > most) {
      socket.destroy();
      return;
    }
    queue.length += 1;
    queue.tail = queue.tail.then(async () => {
      // node:http gives no socket to a response behind an answer that closed the connection: such a response would never end.
      if (!socket.destroyed && response.socket !== null) await answer(request, response);
      queue.length -= 1;
    });
  };
}
