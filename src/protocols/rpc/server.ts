// RPC server over TCP and UDP (RFC 5531).

import { createServer, type Server, type Socket } from 'node:net';
import { type Ipv4, ipv4FromPeer } from '../../base/addresses.ts';
import type { BufferPool } from '../../base/buffer-pool.ts';
import { errorMessage, FarmError, systemCode } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { openUdp } from '../../base/network/datagrams.ts';
import { listenTcp } from '../../base/network/listen-tcp.ts';
import type { Service } from '../../base/service.ts';
import { Connection } from './connection.ts';
import { DatagramServer } from './datagrams.ts';
import { defaultLimits, type RpcLimits } from './limits.ts';
import { NoReplyError, type Reply } from './message.ts';
import {
  type CallForwarder,
  type DispatchContext,
  dispatchCall,
  encodeReplySafely,
  type Peer,
  type Program,
  type Transport,
} from './program.ts';
import type { ReplyCache } from './reply-cache.ts';

/**
 * UDP receive buffer in bytes, for bursts of calls of up to 64 KiB each. Capped by net.core.rmem_max unless bound to an
 * interface.
 */
const receiveBuffer = 4 * 1024 * 1024;

/** Number of tries to find a port that is free for both TCP and UDP. */
const maxPortAttempts = 10;

export interface RpcServerOptions {
  /** Name of the server in the log and in messages: `nfs`, `portmap`. */
  readonly name: string;
  readonly address: Ipv4;
  /** Port for TCP and UDP; 0 picks a free one. */
  readonly port: number;
  readonly transports: readonly Transport[];
  /** Binds UDP to this interface, which also allows the full receive buffer size. */
  readonly interface?: string;
  readonly programs: readonly Program[];
  /** Requires a source port below 1024, except for NULL. Default false. */
  readonly privileged?: boolean;
  /** Returns false for a client that gets no answer. Default: all get one. */
  readonly admits?: ((client: Ipv4) => boolean) | undefined;
  /** For non-idempotent procedures. */
  readonly replies?: ReplyCache;
  /** See `CallForwarder`. */
  readonly passOn?: CallForwarder;
  readonly limits?: Partial<RpcLimits>;
  readonly log: Log;
}

export interface RpcService extends Service {
  readonly port: number;
}

/**
 * Binds and serves. Throws `FarmError` `port.taken`, `port.privilege`, `address.absent`, `port.unusable`, or an error
 * from `openUdp`.
 */
export async function startRpcServer(options: RpcServerOptions): Promise<RpcService> {
  for (let tries = 1; ; tries += 1) {
    try {
      return await start(options);
    } catch (error) {
      const shouldRetry = options.port === 0 && systemCode(error) === 'port.taken' && tries < maxPortAttempts;
      if (!shouldRetry) throw error;
    }
  }
}

async function start(options: RpcServerOptions): Promise<RpcService> {
  const { name, address, log, transports, admits = () => true } = options;
  const limits = { ...defaultLimits, ...options.limits };
  const acceptor = openAcceptor(options);
  const closers: (() => Promise<void>)[] = [];
  const sockets: string[] = [];
  let { port } = options;
  let closing: Promise<void> | undefined;
  const close = () => {
    closing ??= Promise.all(closers.map((closer) => closer())).then(() => {});
    return closing;
  };
  try {
    if (transports.includes('tcp')) {
      const server = createServer((socket) => {
        const client = ipv4FromPeer(socket.remoteAddress ?? '');
        if (client !== undefined && admits(client)) acceptor.accept(socket);
        else socket.destroy();
      });
      port = await listen(server, address, port);
      closers.push(() => closeServer(server, acceptor));
      sockets.push(`tcp ${address}:${port}`);
    }
    if (transports.includes('udp')) {
      const device = options.interface === undefined ? {} : { interface: options.interface };
      const answer: RpcAcceptor['answer'] = (peer, message) =>
        admits(peer.client) ? acceptor.answer(peer, message) : Promise.reject(new NoReplyError('it is not admitted'));
      const udp = await serveDatagrams({ name, address, port, ...device, answer, limits, log });
      port = udp.port;
      closers.push(() => udp.close());
      sockets.push(...udp.sockets);
    }
  } catch (error) {
    await close();
    throw error;
  }
  return { name, port, sockets, close };
}

/** An RPC server without a listening socket. */
export interface RpcAcceptor {
  /** Serves a paused connection that was accepted elsewhere. */
  readonly accept: (socket: Socket) => void;
  /** Handles a call that did not arrive over TCP. Throws `WireError` if the message is not a call. */
  readonly answer: (peer: Peer, message: Buffer) => Reply | Promise<Reply>;
  /** Drains pending calls, then closes all connections. */
  readonly close: () => Promise<void>;
}

type RpcAcceptorOptions = Pick<
  RpcServerOptions,
  'name' | 'programs' | 'privileged' | 'replies' | 'passOn' | 'limits' | 'log'
> & {
  /** Receives large calls. The programs must not keep a call's bytes after its reply. */
  readonly buffers?: BufferPool;
};

export function openAcceptor({
  name,
  programs,
  privileged = false,
  replies,
  passOn,
  limits: given,
  log,
  buffers,
}: RpcAcceptorOptions): RpcAcceptor {
  const limits = { ...defaultLimits, ...given };
  const context: DispatchContext = {
    programs: new Map(programs.map((program) => [program.number, program])),
    privileged,
    replies,
    passOn,
    fault: rpcErrorLogger(name, log),
  };
  const connections = new Map<Connection, Ipv4>();
  return {
    accept: (socket) => accept(socket, connections, context, limits, name, log, buffers),
    answer: (peer, message) => dispatchCall(context, peer, message),
    close: () => endConnections(connections, limits),
  };
}

/** Returns a logger for unexpected exceptions in procedures. */
export function rpcErrorLogger(server: string, log: Log): DispatchContext['fault'] {
  return (procedure, error) =>
    log('error', 'rpc.fault', { server, procedure, error: error instanceof Error ? error.stack : String(error) });
}

interface DatagramOptions extends Pick<RpcServerOptions, 'name' | 'address' | 'port' | 'interface' | 'log'> {
  readonly answer: RpcAcceptor['answer'];
  readonly limits?: Partial<RpcLimits>;
}

/** Opens a UDP socket and answers the calls that arrive there. */
export async function serveDatagrams({
  name,
  address,
  port,
  interface: device,
  answer,
  limits: given,
  log,
}: DatagramOptions): Promise<RpcService> {
  const limits = { ...defaultLimits, ...given };
  const socket = await openUdp({ address, port, receiveBuffer, ...(device !== undefined && { interface: device }) });
  socket.on('error', (error) => log('warn', 'rpc.udp', { server: name, error: error.message }));
  const fault = rpcErrorLogger(name, log);
  const datagrams = new DatagramServer(socket, limits, {
    answer,
    encode: (writer, reply) => encodeReplySafely({ fault }, writer, reply),
    dropped: (client, reason) => log('debug', 'rpc.dropped', { server: name, client, reason }),
  });
  const bound = socket.address().port;
  return { name, port: bound, sockets: [`udp ${address}:${bound}`], close: () => closeDatagrams(datagrams, limits) };
}

function accept(
  socket: Socket,
  connections: Map<Connection, Ipv4>,
  context: DispatchContext,
  limits: RpcLimits,
  server: string,
  log: Log,
  buffers: BufferPool | undefined,
): void {
  const client = ipv4FromPeer(socket.remoteAddress ?? '');
  const port = socket.remotePort ?? 0;
  const refusal = client === undefined ? 'not an IPv4 client' : connectionLimitReason(connections, client, limits);
  if (client === undefined || refusal !== undefined) {
    log('warn', 'rpc.refused', { server, client, reason: refusal });
    socket.on('error', () => {}); // ignore errors on a refused connection
    socket.destroy();
    return;
  }
  const connection = new Connection(
    socket,
    limits,
    {
      answer: (message, pending) => dispatchCall(context, { client, port, transport: 'tcp', pending }, message),
      encode: (writer, reply) => encodeReplySafely(context, writer, reply),
      dropped: (reason) => log('warn', 'rpc.dropped', { server, client, reason }),
    },
    buffers,
  );
  connections.set(connection, client);
  // A closed connection counts while it has calls, or reconnecting would let a client queue any number of them.
  void connection.finished().then(() => connections.delete(connection));
}

/** Returns undefined if another connection is allowed. */
function connectionLimitReason(
  connections: ReadonlyMap<Connection, Ipv4>,
  client: Ipv4,
  limits: RpcLimits,
): string | undefined {
  if (connections.size >= limits.connections) return `more than ${limits.connections} connections`;
  let ofClient = 0;
  for (const other of connections.values()) if (other === client) ofClient += 1;
  return ofClient >= limits.connectionsPerClient
    ? `more than ${limits.connectionsPerClient} connections of one client`
    : undefined;
}

/** Starts listening and returns the port. */
export function listen(server: Server, address: Ipv4, port: number): Promise<number> {
  return listenTcp(server, address, port).catch((error: unknown) => {
    throw systemCode(error) === 'port.failed'
      ? new FarmError('port.unusable', errorMessage(error), undefined, error)
      : error;
  });
}

async function closeServer(server: Server, acceptor: RpcAcceptor): Promise<void> {
  const closed = new Promise<void>((resolve) => server.close(() => resolve()));
  await acceptor.close();
  await closed;
}

async function endConnections(connections: ReadonlyMap<Connection, Ipv4>, limits: RpcLimits): Promise<void> {
  const open = [...connections.keys()];
  const closed = Promise.all(open.map((connection) => connection.closed));
  for (const connection of open) connection.end();
  const closeTimer = setTimeout(() => {
    for (const connection of open) connection.destroy();
  }, limits.closingTime);
  await closed;
  clearTimeout(closeTimer);
}

async function closeDatagrams(datagrams: DatagramServer, limits: RpcLimits): Promise<void> {
  let closeTimer: NodeJS.Timeout | undefined;
  await new Promise<void>((resolve) => {
    closeTimer = setTimeout(resolve, limits.closingTime);
    void datagrams.end().then(resolve);
  });
  clearTimeout(closeTimer);
  await datagrams.close();
}
