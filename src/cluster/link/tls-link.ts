// Implements the link with one TLS 1.3 connection per stream. Uses pre-shared keys derived from the farm's key, with
// ephemeral Diffie-Hellman (RFC 8446 2.2).
//
// A caller is identified twice: its address must be in the map, or be the server's, and its key's identity must name
// the same node. The first frame of a stream gives its purpose and protocol, and the answer accepts or refuses it; the
// rest belongs to the handler of that purpose. Calls share one lasting stream for each peer (calls.ts). A stream to this
// node itself takes the same path, without a socket. In a sealed farm each pair of nodes has its own key, and a guard
// checks every purpose and call.
import { once } from 'node:events';
import { createServer, isIP, type Server, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { duplexPair } from 'node:stream';
import {
  connect as connectTls,
  createServer as createTlsServer,
  type PSKCallbackNegotation,
  type TLSSocket,
  type TLSSocketOptions,
} from 'node:tls';
import { type Ipv4, ipv4FromPeer } from '../../base/addresses.ts';
import { errorMessage, FarmError, systemCode } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { linkKey, type PairKeys } from '../key.ts';
import type { ClusterMap } from '../map/nodes.ts';
import { readOpening } from '../messages/envelope.ts';
import { agentProtocol } from '../protocol.ts';
import { encodeFailure, LinkCalls, type RequestHandler, unreachableError, waitForAccept } from './calls.ts';
import { firstFrame } from './first-frame.ts';
import { encodeFrame } from './frames.ts';
import { formatIdentity, keyName, parseIdentity, pskForCaller, serverId } from './identity.ts';
import type { Link, LinkGuard } from './link.ts';
import { isChachaFaster, tlsSuites } from './suites.ts';

/** The port of openMosix' migration daemon. */
export const defaultLinkPort = 4660;
/** The wait for the handshake, and again for the first frame. Old machines take a second under load. */
const defaultTimeoutMs = 10_000;
/** Enough for hundreds of guests with two streams each, while a flood cannot exhaust the descriptors. */
const defaultMaxConnections = 1024;
const maxConnectionsPerNode = 512;
const keepAliveDelayMs = 10_000;

export interface LinkOptions {
  readonly self: { readonly id: number; readonly address: Ipv4 };
  readonly port?: number;
  readonly map: () => Pick<ClusterMap, 'addresses' | 'ids'>;
  /** Returns the farm's keys. Outgoing connections use the first. */
  readonly keys: () => readonly [Buffer, ...Buffer[]];
  /** In a sealed farm, `keys` serve only the server's calls. */
  readonly seal?: { readonly keys: PairKeys; readonly guard: LinkGuard } | undefined;
  /** Called for each connection that is not accepted. */
  readonly refuse: (reason: string, from: string, detail: string) => void;
  readonly log: Log;
  /**
   * Returns the server's address, if any. Purposes starting with `farm.` are reserved for the server, which may use no
   * others.
   */
  readonly server?: () => Ipv4 | undefined;
  readonly timeoutMs?: number;
  readonly maxConnections?: number;
  /** True if ChaCha20 is faster than AES on this node; measured if absent. */
  readonly prefersChacha?: boolean;
}

export interface RunningLink extends Link {
  readonly port: number;
  /** Ends all streams. */
  close(): Promise<void>;
}

const serverPurposePrefix = 'farm.';

type Handler = (from: number, header: unknown, stream: Duplex) => void;

export const baseTlsOptions = {
  minVersion: 'TLSv1.3',
  ciphers: tlsSuites(false).ciphers,
  allowHalfOpen: true,
} as const;

/** Only the pre-shared key authenticates a peer. TLS lets a server ignore it, and show any valid certificate instead. */
export function refuseCertificate(_host: string, { raw }: { readonly raw?: Buffer }): Error | undefined {
  return raw === undefined ? undefined : new Error('it shows a certificate instead of the key');
}

/** Listens on this node's address. Throws `FarmError` `link.port`. */
export async function startLink(options: LinkOptions): Promise<RunningLink> {
  const link = new TlsLink(options);
  await link.listen();
  return link;
}

/** An incoming connection passes through `admit` (TCP), `authenticate` (TLS) and `dispatch` (its first frame). */
class TlsLink implements RunningLink {
  readonly self: number;
  readonly port: number;
  private readonly options: LinkOptions;
  private readonly timeoutMs: number;
  private readonly suites: ReturnType<typeof tlsSuites>;
  private readonly tcpServer: Server;
  private readonly tlsServer: Server;
  private readonly calls: LinkCalls;
  private readonly handlers = new Map<string, Handler>();
  /** Each socket's peer. */
  private readonly sockets = new Map<Socket, number>();
  private readonly incomingByNode = new Map<number, number>();
  /** The node whose key each handshake uses. */
  private readonly identities = new WeakMap<TLSSocket, number>();
  private phase: 'open' | 'closed' = 'open';

  constructor(options: LinkOptions) {
    this.options = options;
    this.self = options.self.id;
    this.port = options.port ?? defaultLinkPort;
    this.timeoutMs = options.timeoutMs ?? defaultTimeoutMs;
    this.suites = tlsSuites(options.prefersChacha ?? isChachaFaster());
    this.tlsServer = this.createTlsServer();
    this.tcpServer = createServer(
      { allowHalfOpen: true, keepAlive: true, keepAliveInitialDelay: keepAliveDelayMs, noDelay: true },
      (socket) => this.admit(socket),
    );
    this.tcpServer.on('error', (error) => options.log('error', 'link.socket', { reason: errorMessage(error) }));
    this.calls = new LinkCalls(this, {
      timeoutMs: this.timeoutMs,
      addressOf: (node) => options.map().addresses.get(node),
      check: (from, name, body) => this.guardOf(from)?.checkIncoming('call', name, from, body),
      onError: (name, error) => options.log('error', 'link.fault', { call: name, error: errorMessage(error) }),
    });
    options.seal?.keys.onEnded((node) => {
      for (const [socket, peer] of this.sockets) if (peer === node) socket.destroy();
    });
  }

  async listen(): Promise<void> {
    const { address } = this.options.self;
    const listening = once(this.tcpServer, 'listening');
    this.tcpServer.listen({ host: address, port: this.port });
    await listening.catch((error: unknown) => {
      throw new FarmError(
        'link.port',
        `the agent cannot listen on TCP ${address}:${this.port}: ${errorMessage(error)}`,
        'see whether another agent uses the port: ss -ltnp',
        error,
      );
    });
  }

  async open(node: number, purpose: string, header: unknown): Promise<Duplex> {
    const openingFrame = encodeFrame({ purpose, header, protocol: agentProtocol });
    if (this.phase === 'closed') throw new FarmError('link.down', 'the agent of this node is stopping');
    this.guardOf(node)?.checkOutgoing('stream', purpose);
    const stream = node === this.self ? this.connectLoopback() : await this.connect(node);
    stream.write(openingFrame);
    await waitForAccept(stream, node, this.timeoutMs);
    return stream;
  }

  serve(purpose: string, handler: Handler): void {
    this.handlers.set(purpose, handler);
  }

  async call(node: number, name: string, body: unknown): Promise<unknown> {
    this.guardOf(node)?.checkOutgoing('call', name);
    return await this.calls.call(node, name, body);
  }

  answer(name: string, handler: RequestHandler): void {
    this.calls.answer(name, handler);
  }

  async close(): Promise<void> {
    if (this.phase === 'closed') return;
    this.phase = 'closed';
    this.calls.close();
    for (const socket of this.sockets.keys()) socket.destroy();
    await new Promise<void>((resolve) => this.tcpServer.close(() => resolve()));
    this.tlsServer.close();
  }

  /** The TLS server does not listen: `admit` passes it the connections that are worth a handshake. */
  private createTlsServer(): Server {
    const server = createTlsServer({
      ...baseTlsOptions,
      ...this.suites,
      handshakeTimeout: this.timeoutMs,
      pskCallback: (socket: TLSSocket, identity: string) => this.authenticate(socket, identity),
    } as TLSSocketOptions & { handshakeTimeout: number; allowHalfOpen: boolean });
    server.on('tlsClientError', (error, socket) => {
      this.options.refuse('link.handshake', socket.remoteAddress ?? '', systemCode(error) ?? error.message);
      socket.destroy();
    });
    server.on('secureConnection', (socket) => {
      const from = this.identities.get(socket);
      socket.on('error', () => socket.destroy());
      if (from === undefined) socket.destroy();
      else void this.dispatch(from, socket);
    });
    return server;
  }

  private admit(socket: Socket): void {
    const { maxConnections = defaultMaxConnections, refuse } = this.options;
    const from = this.peerOf(socket);
    const count = from === undefined ? 0 : (this.incomingByNode.get(from) ?? 0);
    const isFull = this.sockets.size >= maxConnections || count >= maxConnectionsPerNode;
    socket.on('error', () => socket.destroy());
    if (from === undefined || this.phase === 'closed' || isFull) {
      refuse(
        from === undefined ? 'link.stranger' : 'link.many',
        socket.remoteAddress ?? '',
        'its connection was closed',
      );
      socket.destroy();
      return;
    }
    this.track(socket, from);
    this.incomingByNode.set(from, count + 1);
    socket.once('close', () => this.incomingByNode.set(from, (this.incomingByNode.get(from) ?? 1) - 1));
    this.tlsServer.emit('connection', socket);
  }

  /** Returns the pre-shared key for the peer's PSK identity, or null to fail the handshake. */
  private authenticate(socket: TLSSocket, text: string): Buffer | null {
    const identity = parseIdentity(text);
    const peer = this.peerOf(socket);
    const key = pskForCaller(identity, this.self, peer, peer === undefined ? [] : this.keysFor(peer));
    if (key === undefined || identity === undefined) {
      const shown = text.replace(/[^\x20-\x7e]/g, '?').slice(0, 80);
      this.options.refuse('link.identity', socket.remoteAddress ?? '', `it says that it is "${shown}"`);
      return null;
    }
    this.identities.set(socket, identity.from);
    return key;
  }

  /** Passes the stream to the handler that its first frame names. */
  private async dispatch(from: number, stream: Duplex): Promise<void> {
    try {
      const { purpose, header, protocol } = readOpening(await firstFrame(stream, this.timeoutMs));
      if (from !== serverId && protocol !== agentProtocol) {
        const message = `the agents of nodes ${from} and ${this.self} have different protocols`;
        stream.end(encodeFailure(new FarmError('link.refused', message, 'farm status names the node to restart')));
        return;
      }
      const handler = this.handlers.get(purpose);
      const isPermitted = (from === serverId) === purpose.startsWith(serverPurposePrefix);
      if (handler === undefined || this.phase === 'closed' || !isPermitted) {
        const hint = this.phase === 'closed' ? 'its agent is stopping' : 'do both nodes run the same version?';
        stream.end(
          encodeFailure(new FarmError('link.refused', `node ${this.self} takes no stream for ${purpose}`, hint)),
        );
        return;
      }
      try {
        await this.guardOf(from)?.checkIncoming('stream', purpose, from, header);
      } catch (error) {
        stream.end(encodeFailure(error));
        return;
      }
      stream.write(encodeFrame({ ok: true }));
      handler(from, header, stream);
    } catch (error) {
      stream.destroy();
      this.options.refuse('link.frame', `node ${from}`, errorMessage(error));
    }
  }

  private connectLoopback(): Duplex {
    const [near, far] = duplexPair();
    far.on('error', () => far.destroy());
    // duplexPair does not propagate destruction.
    near.once('close', () => far.destroy());
    far.once('close', () => near.destroy());
    void this.dispatch(this.self, far);
    return near;
  }

  private async connect(node: number): Promise<Duplex> {
    const address = this.options.map().addresses.get(node);
    if (address === undefined || isIP(address) === 0) throw unreachableError(node, 'it is not in the map');
    const [key] = this.keysFor(node);
    if (key === undefined) throw unreachableError(node, 'the server has given no key for it');
    const credentials: PSKCallbackNegotation = {
      psk: linkKey(key),
      identity: formatIdentity({ from: this.self, to: node, key: keyName(key) }),
    };
    const tcp = { host: address, port: this.port, localAddress: this.options.self.address };
    const socket = connectTls({
      ...baseTlsOptions,
      ciphers: this.suites.ciphers,
      ...tcp,
      pskCallback: () => credentials,
      checkServerIdentity: refuseCertificate,
    });
    this.track(socket, node);
    try {
      await once(socket, 'secureConnect', { signal: AbortSignal.timeout(this.timeoutMs) });
    } catch (error) {
      socket.on('error', () => {}).destroy();
      const isTimeout = error instanceof Error && error.name === 'AbortError';
      throw unreachableError(node, isTimeout ? `no answer in ${this.timeoutMs} ms` : errorMessage(error), error);
    }
    socket.on('error', () => socket.destroy());
    // tls.connect ignores these options. They avoid 40 ms delayed-ACK stalls and detect dead peers on idle streams.
    socket.setNoDelay(true);
    socket.setKeepAlive(true, keepAliveDelayMs);
    return socket;
  }

  /** Returns the id of the node or server at the socket's remote address, if known. */
  private peerOf({ remoteAddress }: Socket): number | undefined {
    const address = remoteAddress === undefined ? undefined : ipv4FromPeer(remoteAddress);
    if (address === undefined) return undefined;
    return this.options.map().ids.get(address) ?? (address === this.options.server?.() ? serverId : undefined);
  }

  /** Returns the keys shared with a peer. Outgoing connections use the first. */
  private keysFor(peer: number): readonly Buffer[] {
    const { seal, keys } = this.options;
    if (seal === undefined || peer === serverId) return keys();
    const key = seal.keys.of(peer);
    return key === undefined ? [] : [key];
  }

  /** This node and the server are trusted. */
  private guardOf(peer: number): LinkGuard | undefined {
    return peer === this.self || peer === serverId ? undefined : this.options.seal?.guard;
  }

  private track(socket: Socket, peer: number): void {
    this.sockets.set(socket, peer);
    socket.once('close', () => this.sockets.delete(socket));
  }
}
