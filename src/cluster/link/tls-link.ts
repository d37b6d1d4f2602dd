// Implements the link with one TLS 1.3 connection per stream. Uses pre-shared keys derived from the farm's key, with
// ephemeral Diffie-Hellman (RFC 8446 2.2).
import { once } from 'node:events';
import { createServer, isIP, type Server, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import {
  connect as connectTls,
  createServer as createTlsServer,
  type PSKCallbackNegotation,
  type TLSSocket,
  type TLSSocketOptions,
} from 'node:tls';
import { type Ipv4, ipv4FromPeer } from '../../base/addresses.ts';
import { duplexPair } from '../../base/duplex-pair.ts';
import { errorMessage, FarmError, systemCode } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { linkKey } from '../key.ts';
import type { ClusterMap } from '../map/nodes.ts';
import { readOpening } from '../messages/envelope.ts';
import { createLinkCalls, encodeFailure, waitForAccept } from './calls.ts';
import { firstFrame } from './first-frame.ts';
import { encodeFrame } from './frames.ts';
import { formatIdentity, keyName, parseIdentity, pskForCaller, serverId } from './identity.ts';
import type { Link } from './link.ts';
import { isChachaFaster, tlsSuites } from './suites.ts';

/** The port of openMosix' migration daemon. */
export const defaultLinkPort = 4660;
/** Applies to the handshake and again to the first frame. Old machines take a second under load. */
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

/** Listens on this node's address. Throws `FarmError` `link.port`. */
export async function startLink(options: LinkOptions): Promise<RunningLink> {
  const {
    self,
    keys,
    refuse,
    log,
    timeoutMs = defaultTimeoutMs,
    maxConnections = defaultMaxConnections,
    prefersChacha = isChachaFaster(),
  } = options;
  const handlers = new Map<string, Handler>();
  const streams = new Set<Socket>();
  const counts = new Map<number, number>();
  let isClosed = false;

  const nodeAt = (address: string | undefined) => {
    const plain = address === undefined ? undefined : ipv4FromPeer(address);
    const node = plain === undefined ? undefined : options.map().ids.get(plain);
    return node ?? (plain !== undefined && plain === options.server?.() ? serverId : undefined);
  };
  const identities = new WeakMap<object, number>();
  const suites = tlsSuites(prefersChacha);
  const secure = createTlsServer({
    ...baseTlsOptions,
    ...suites,
    handshakeTimeout: timeoutMs,
    pskCallback(socket: TLSSocket, text: string) {
      const identity = parseIdentity(text);
      const key = pskForCaller(identity, self.id, nodeAt(socket.remoteAddress), keys());
      if (key === undefined || identity === undefined) {
        refuse(
          'link.identity',
          socket.remoteAddress ?? '',
          `it says that it is "${text.replace(/[^\x20-\x7e]/g, '?').slice(0, 80)}"`,
        );
        return null;
      }
      identities.set(socket, identity.from);
      return key;
    },
  } as TLSSocketOptions & { handshakeTimeout: number; allowHalfOpen: boolean });
  secure.on('tlsClientError', (error, socket) => {
    refuse('link.handshake', socket.remoteAddress ?? '', systemCode(error) ?? error.message);
    socket.destroy();
  });
  secure.on('secureConnection', (socket) => {
    const from = identities.get(socket);
    socket.on('error', () => socket.destroy());
    if (from === undefined) socket.destroy();
    else void receive(from, socket);
  });
  const server = createServer(
    { allowHalfOpen: true, keepAlive: true, keepAliveInitialDelay: keepAliveDelayMs, noDelay: true },
    (raw) => {
      const from = nodeAt(raw.remoteAddress);
      const count = from === undefined ? 0 : (counts.get(from) ?? 0);
      raw.on('error', () => raw.destroy());
      if (from === undefined || isClosed || streams.size >= maxConnections || count >= maxConnectionsPerNode) {
        refuse(
          from === undefined ? 'link.stranger' : 'link.many',
          raw.remoteAddress ?? '',
          'its connection was closed',
        );
        raw.destroy();
        return;
      }
      track(raw);
      counts.set(from, count + 1);
      raw.once('close', () => counts.set(from, (counts.get(from) ?? 1) - 1));
      secure.emit('connection', raw);
    },
  );
  server.on('error', (error) => log('error', 'link.socket', { reason: errorMessage(error) }));
  await listen(server, self.address, options.port ?? defaultLinkPort);

  function track(socket: Socket): void {
    streams.add(socket);
    socket.once('close', () => streams.delete(socket));
  }

  async function receive(from: number, stream: Duplex): Promise<void> {
    try {
      const { purpose, header } = readOpening(await firstFrame(stream, timeoutMs));
      const handler = handlers.get(purpose);
      if (handler === undefined || isClosed || (from === serverId) !== purpose.startsWith(serverPurposePrefix)) {
        const hint = isClosed ? 'its agent is stopping' : 'do both nodes run the same version?';
        stream.end(
          encodeFailure(new FarmError('link.refused', `node ${self.id} takes no stream for ${purpose}`, hint)),
        );
        return;
      }
      stream.write(encodeFrame({ ok: true }));
      handler(from, header, stream);
    } catch (error) {
      stream.destroy();
      refuse('link.frame', `node ${from}`, errorMessage(error));
    }
  }

  async function open(node: number, purpose: string, header: unknown): Promise<Duplex> {
    const openingFrame = encodeFrame({ purpose, header });
    if (isClosed) throw new FarmError('link.down', 'the agent of this node is ending');
    const stream = node === self.id ? openLoopback() : await connect(node);
    stream.write(openingFrame);
    await waitForAccept(stream, node, timeoutMs);
    return stream;
  }

  function openLoopback(): Duplex {
    const [near, far] = duplexPair();
    far.on('error', () => far.destroy());
    // duplexPair does not propagate destruction.
    near.once('close', () => far.destroy());
    far.once('close', () => near.destroy());
    void receive(self.id, far);
    return near;
  }

  async function connect(node: number): Promise<Duplex> {
    const address = options.map().addresses.get(node);
    const down = (why: string, cause?: unknown) =>
      new FarmError(
        'link.down',
        `node ${node} cannot be reached: ${why}`,
        'mosctl status says whether it is up',
        cause,
      );
    if (address === undefined || isIP(address) === 0) throw down('the map does not have it');
    const [key] = keys();
    const credentials: PSKCallbackNegotation = {
      psk: linkKey(key),
      identity: formatIdentity({ from: self.id, to: node, key: keyName(key) }),
    };
    const tcp = { host: address, port: options.port ?? defaultLinkPort, localAddress: self.address };
    const socket = connectTls({
      ...baseTlsOptions,
      ciphers: suites.ciphers,
      ...tcp,
      pskCallback: () => credentials,
      checkServerIdentity: () => undefined, // no certificate: the pre-shared key authenticates the peer
    });
    track(socket);
    try {
      await once(socket, 'secureConnect', { signal: AbortSignal.timeout(timeoutMs) });
    } catch (error) {
      socket.on('error', () => {}).destroy();
      throw down(
        error instanceof Error && error.name === 'AbortError' ? `no answer in ${timeoutMs} ms` : errorMessage(error),
        error,
      );
    }
    socket.on('error', () => socket.destroy());
    // tls.connect ignores these options. They avoid 40 ms delayed-ACK stalls and detect dead peers on idle streams.
    socket.setNoDelay(true);
    socket.setKeepAlive(true, keepAliveDelayMs);
    return socket;
  }

  const serve = (purpose: string, handler: Handler) => void handlers.set(purpose, handler);
  const {
    call,
    answer,
    close: closeCalls,
  } = createLinkCalls({
    open,
    serve,
    timeoutMs,
    addressOf: (node) => options.map().addresses.get(node),
    onError: (name, error) => log('error', 'link.fault', { call: name, error: errorMessage(error) }),
  });
  return {
    self: self.id,
    port: options.port ?? defaultLinkPort,
    open,
    serve,
    call,
    answer,
    async close() {
      if (isClosed) return;
      isClosed = true;
      closeCalls();
      for (const stream of streams) stream.destroy();
      await new Promise<void>((resolve) => server.close(() => resolve()));
      secure.close();
    },
  };
}

async function listen(server: Server, address: Ipv4, port: number): Promise<void> {
  const listening = once(server, 'listening');
  server.listen({ host: address, port });
  await listening.catch((error: unknown) => {
    throw new FarmError(
      'link.port',
      `TCP ${address}:${port} cannot be listened to: ${errorMessage(error)}`,
      'is another agent running? ss -ltnp',
      error,
    );
  });
}
