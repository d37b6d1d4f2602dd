// Opens and accepts authenticated, encrypted streams between agents, each in a TLS 1.3 connection of its own.
// The pre-shared keys are made from the farm's key, with ephemeral Diffie-Hellman (RFC 8446 2.2).
import { once } from 'node:events';
import { createServer, isIP, type Server, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { connect as connectTls, createServer as createTlsServer, type PSKCallbackNegotation, type TLSSocket, type TLSSocketOptions } from 'node:tls';
import { type Ipv4, ipv4FromPeer } from '../../base/addresses.ts';
import { duplexPair } from '../../base/duplex-pair.ts';
import { FarmError, sentence, systemCode } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { linkKey } from '../key.ts';
import type { ClusterMap } from '../map/nodes.ts';
import { readOpening } from '../messages/envelope.ts';
import { calls, encodeFailure, opened } from './calls.ts';
import { firstFrame } from './first-frame.ts';
import { encodeFrame } from './frames.ts';
import { admitted, formatIdentity, keyName, parseIdentity, serverId } from './identity.ts';
import type { Link } from './link.ts';
import { isChachaFaster, tlsSuites } from './suites.ts';

/** The port of openMosix' migration daemon. */
export const defaultLinkPort = 4660;
/** Time for a connection and its handshake, and again for its first frame, in milliseconds: old machines take a second under load. */
const defaultPatience = 10_000;
/** Most connections at once. A node with hundreds of guests has two streams for each guest, but a flood must not take all descriptors of the agent. */
const defaultConnectionsMax = 1024;
/** Most connections from one node. */
const perNodeMax = 512;
/** Time after which the kernel asks whether a silent peer is still there, in milliseconds. */
const keepAlive = 10_000;

export interface LinkOptions {
  readonly self: { readonly id: number; readonly address: Ipv4 };
  readonly port?: number;
  readonly map: () => Pick<ClusterMap, 'addresses' | 'ids'>;
  /** Returns the farm's keys. Connections from here use the first key. */
  readonly keys: () => readonly [Buffer, ...Buffer[]];
  /** Called for each connection that is not accepted. */
  readonly refuse: (reason: string, from: string, detail: string) => void;
  readonly log: Log;
  /**
   * Returns the address of the farm's server, if there is one. Only the server may open streams for purposes that begin with `farm.`, and it may open no
   * others.
   */
  readonly server?: () => Ipv4 | undefined;
  readonly patience?: number;
  readonly connectionsMax?: number;
  /** True if ChaCha20 is faster than AES on this node; measured if absent. */
  readonly prefersChacha?: boolean;
}

export interface RunningLink extends Link {
  readonly port: number;
  /** Ends all streams. */
  close(): Promise<void>;
}

/** Beginning of the purposes for which only the server opens streams. */
const serverPurposes = 'farm.';

type Handler = (from: number, header: unknown, stream: Duplex) => void;

export const tls = { minVersion: 'TLSv1.3', ciphers: tlsSuites(false).ciphers, allowHalfOpen: true } as const;

/** Listens on this node's address. Throws `FarmError` `link.port`. */
export async function startLink(options: LinkOptions): Promise<RunningLink> {
  const { self, keys, refuse, log, patience = defaultPatience, connectionsMax = defaultConnectionsMax, prefersChacha = isChachaFaster() } = options;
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
    ...tls,
    ...suites,
    handshakeTimeout: patience,
    pskCallback(socket: TLSSocket, text: string) {
      const identity = parseIdentity(text);
      const key = admitted(identity, self.id, nodeAt(socket.remoteAddress), keys());
      if (key === undefined || identity === undefined) {
        refuse('link.identity', socket.remoteAddress ?? '', `it says that it is "${text.replace(/[^\x20-\x7e]/g, '?').slice(0, 80)}"`);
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
  const server = createServer({ allowHalfOpen: true, keepAlive: true, keepAliveInitialDelay: keepAlive, noDelay: true }, (raw) => {
    const from = nodeAt(raw.remoteAddress);
    const count = from === undefined ? 0 : (counts.get(from) ?? 0);
    raw.on('error', () => raw.destroy());
    if (from === undefined || isClosed || streams.size >= connectionsMax || count >= perNodeMax) {
      refuse(from === undefined ? 'link.stranger' : 'link.many', raw.remoteAddress ?? '', 'its connection was closed');
      raw.destroy();
      return;
    }
    keep(raw);
    counts.set(from, count + 1);
    raw.once('close', () => counts.set(from, (counts.get(from) ?? 1) - 1));
    secure.emit('connection', raw);
  });
  server.on('error', (error) => log('error', 'link.socket', { reason: sentence(error) }));
  await listen(server, self.address, options.port ?? defaultLinkPort);

  function keep(socket: Socket): void {
    streams.add(socket);
    socket.once('close', () => streams.delete(socket));
  }

  async function receive(from: number, stream: Duplex): Promise<void> {
    try {
      const { purpose, header } = readOpening(await firstFrame(stream, patience));
      const handler = handlers.get(purpose);
      if (handler === undefined || isClosed || (from === serverId) !== purpose.startsWith(serverPurposes)) {
        const who = isClosed ? 'its agent is ending' : 'do both nodes run the same version?';
        stream.end(encodeFailure(new FarmError('link.refused', `node ${self.id} takes no stream for ${purpose}`, who)));
        return;
      }
      stream.write(encodeFrame({ ok: true }));
      handler(from, header, stream);
    } catch (error) {
      stream.destroy();
      refuse('link.frame', `node ${from}`, sentence(error));
    }
  }

  async function open(node: number, purpose: string, header: unknown): Promise<Duplex> {
    const asked = encodeFrame({ purpose, header });
    if (isClosed) throw new FarmError('link.down', 'the agent of this node is ending');
    const stream = node === self.id ? within() : await connect(node);
    stream.write(asked);
    await opened(stream, node, patience);
    return stream;
  }

  function within(): Duplex {
    const [near, far] = duplexPair();
    far.on('error', () => far.destroy());
    // A duplex pair's end does not notice that the other end was destroyed.
    near.once('close', () => far.destroy());
    far.once('close', () => near.destroy());
    void receive(self.id, far);
    return near;
  }

  async function connect(node: number): Promise<Duplex> {
    const address = options.map().addresses.get(node);
    const down = (why: string, cause?: unknown) =>
      new FarmError('link.down', `node ${node} cannot be reached: ${why}`, 'mosctl status says whether it is up', cause);
    if (address === undefined || isIP(address) === 0) throw down('the map does not have it');
    const [key] = keys();
    const credentials: PSKCallbackNegotation = { psk: linkKey(key), identity: formatIdentity({ from: self.id, to: node, key: keyName(key) }) };
    const tcp = { host: address, port: options.port ?? defaultLinkPort, localAddress: self.address };
    const socket = connectTls({
      ...tls,
      ciphers: suites.ciphers,
      ...tcp,
      pskCallback: () => credentials,
      checkServerIdentity: () => undefined, // the other side has no certificate: it proves itself by its key
    });
    keep(socket);
    try {
      await once(socket, 'secureConnect', { signal: AbortSignal.timeout(patience) });
    } catch (error) {
      socket.on('error', () => {}).destroy();
      throw down(error instanceof Error && error.name === 'AbortError' ? `no answer in ${patience} ms` : sentence(error), error);
    }
    socket.on('error', () => socket.destroy());
    // tls.connect does not pass these options on. Without the first, an answer could wait 40 ms for an acknowledgement; without the second, a silent stream
    // could wait forever for a node that is off.
    socket.setNoDelay(true);
    socket.setKeepAlive(true, keepAlive);
    return socket;
  }

  const serve = (purpose: string, handler: Handler) => void handlers.set(purpose, handler);
  const {
    call,
    answer,
    close: closeCalls,
  } = calls({
    open,
    serve,
    patience,
    addressOf: (node) => options.map().addresses.get(node),
    fault: (name, error) => log('error', 'link.fault', { call: name, error: sentence(error) }),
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
    throw new FarmError('link.port', `TCP ${address}:${port} cannot be listened to: ${sentence(error)}`, 'is another agent running? ss -ltnp', error);
  });
}
