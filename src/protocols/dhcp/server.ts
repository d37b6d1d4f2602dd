// DHCP and BOOTP server for one interface (RFC 2131, RFC 951), on port 67 and the PXE 2.1 boot server port 4011.
import type { Socket } from 'node:dgram';
import { hostname } from 'node:os';
import { type Ipv4, ipv4Any, parseIpv4 } from '../../base/addresses.ts';
import type { Clock } from '../../base/clock.ts';
import { errorMessage, FarmError, systemCode, WireError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { openUdp } from '../../base/network/datagrams.ts';
import { type FrameSocket, openFrameSocket } from '../../base/network/ethernet-frames.ts';
import type { Service } from '../../base/service.ts';
import { answerDhcp, type DhcpContext, type DhcpDecision, type DhcpExchange } from './answer.ts';
import { BroadcastFallback } from './broadcast-fallback.ts';
import type { DhcpCallbacks, Leases } from './callbacks.ts';
import { isProbeToDrop } from './discover.ts';
import { ExchangeLog } from './exchange-log.ts';
import { HeldDiscovers } from './held-discovers.ts';
import { type DhcpPacket, decodePacket, encodePacket } from './packet.ts';
import { overloadQueueLength, type QueuedRequest, RequestQueue } from './request-queue.ts';
import type { Route } from './route.ts';
import { deliverReply, type UdpAddress } from './send-reply.ts';
import { UnsavedReplies } from './unsaved-replies.ts';

export interface DhcpServerOptions {
  /** Address of the server on the network that it serves: the server identifier (option 54). */
  readonly address: Ipv4;
  /** Interface to bind to. If absent, broadcasts follow the routing table and no raw frames are sent. */
  readonly interface?: string;
  /** UDP port to listen on, default 67. Also the destination port for replies to relay agents. */
  readonly port?: number;
  /** PXE boot server port, by default 4011. */
  readonly bootServerPort?: number;
  /** UDP port of clients, by default 68. */
  readonly clientPort?: number;
  readonly callbacks: DhcpCallbacks;
  /** `stable` resolves once all granted leases are on disk. Replies that grant a lease wait for it. */
  readonly leases: Leases & { stable(): Promise<void> };
  readonly log: Log;
  /** Called for every decided request, after the reply (if any) is sent. */
  readonly observe?: (exchange: DhcpExchange, sourcePort: number, request: DhcpPacket) => void;
  /** Requests are dropped while this returns true. */
  readonly isPaused?: () => boolean;
  readonly clock: Clock;
}

export interface DhcpService extends Service {
  /**
   * Event counts since startup: `received`, `garbage`, `repeated`, `overload`, `send-failed`, `unkept` (lease not
   * saved), `fault`, and the exchange events (`dhcp.offer`, ...).
   */
  counters(): ReadonlyMap<string, number>;
  /** Sends proxy offers to the boot ROMs that have just asked in vain, if the callbacks know them now. */
  reconsider(): void;
}

/** Enough for 100 ms at 10,000 exchanges per second, with each datagram occupying up to 2.3 kB. */
const receiveBufferBytes = 4 << 20;

/** Each socket poll reads up to 32 datagrams. All are answered, since downloads can make a turn of the loop long. */
const requestsPerBatch = 32;
/** In a flood, reading must stay ahead, so that `RequestQueue` decides what is dropped. */
const requestsPerOverloadedBatch = 8;

/** Logged whenever raw frames become unavailable. */
const consequence = 'replies to machines that have no address yet are broadcast to the whole network';

/**
 * Listens on 0.0.0.0, because a socket bound to a unicast address receives no broadcasts. Throws the same errors as
 * `openUdp`.
 */
export async function startDhcpServer(options: DhcpServerOptions): Promise<DhcpService> {
  const { interface: name, port = 67, bootServerPort = 4011, log } = options;
  const open = (number: number) =>
    openUdp({ address: ipv4Any, port: number, broadcast: true, receiveBuffer: receiveBufferBytes, interface: name });
  const requests = await open(port);
  let bootServer: Socket;
  try {
    bootServer = await open(bootServerPort);
  } catch (error) {
    requests.close();
    throw error;
  }
  const frames = name === undefined ? undefined : openUnicast(name, log);
  await frames?.tried;
  const server = new DhcpServer(options, { requests, bootServer, frames });
  let closed: Promise<void> | undefined;
  return {
    name: 'dhcp',
    sockets: [requests, bootServer].map(
      (socket) => `udp ${ipv4Any}:${socket.address().port}${name === undefined ? '' : ` on ${name}`}`,
    ),
    counters: () => new Map(server.counters),
    reconsider: () => server.reconsider(),
    close: () => {
      closed ??= server.close();
      return closed;
    },
  };
}

/**
 * Opens a raw socket for unicast to machines that have no address yet. On failure, logs once and keeps retrying;
 * replies are broadcast meanwhile.
 */
function openUnicast(name: string, log: Log): FrameSocket {
  let lastErrorCode: string | undefined;
  return openFrameSocket({
    interface: name,
    etherType: 0,
    filter: [[0x06, 0, 0, 0]],
    groups: [],
    onFrame: () => {},
    onOpen: () => {
      if (lastErrorCode !== undefined) log('info', 'dhcp.unicast-ready', { interface: name });
      lastErrorCode = undefined;
    },
    onLost: (error, retryMilliseconds) => {
      if (lastErrorCode !== error.code)
        log('warn', 'dhcp.unicast-lost', {
          interface: name,
          reason: errorMessage(error),
          hint: error.hint,
          retryMilliseconds,
          consequence,
        });
      lastErrorCode = error.code;
    },
  });
}

interface DhcpSockets {
  readonly requests: Socket;
  readonly bootServer: Socket;
  readonly frames: FrameSocket | undefined;
}

/** Address that a request came from, and the socket that received the request. */
interface Source extends UdpAddress {
  readonly socket: Socket;
  readonly port67: boolean;
}

interface Outgoing {
  readonly reply: Extract<DhcpDecision, { readonly kind: 'reply' }>;
  readonly bytes: Buffer;
  readonly request: DhcpPacket;
  readonly source: Source;
}

class DhcpServer {
  private readonly options: DhcpServerOptions;
  private readonly sockets: DhcpSockets;
  /** Host names accepted in the BOOTP `sname` field. */
  private readonly names: readonly string[];
  private readonly serverPort: number;
  private readonly log: ExchangeLog;
  private readonly queue = new RequestQueue<Source>();
  private readonly broadcastFallback = new BroadcastFallback();
  private readonly unsaved: UnsavedReplies<Outgoing>;
  private readonly held = new HeldDiscovers<{ readonly request: DhcpPacket; readonly source: Source }>();
  private isWorking = false;
  private isClosed = false;

  constructor(options: DhcpServerOptions, sockets: DhcpSockets) {
    this.options = options;
    this.sockets = sockets;
    const machine = hostname().toLowerCase();
    this.names = [machine, machine.split('.')[0] ?? machine];
    this.serverPort = sockets.requests.address().port;
    this.log = new ExchangeLog(options.log, options.clock);
    this.unsaved = new UnsavedReplies<Outgoing>({
      stable: () => options.leases.stable(),
      release: (outgoing) => this.guarded(outgoing.source, () => this.send(outgoing)),
      lost: (replies, error) => this.dropUnsaved(replies, error),
    });
    this.listen(sockets.requests, true);
    this.listen(sockets.bootServer, false);
  }

  get counters(): ReadonlyMap<string, number> {
    return this.log.counters;
  }

  async close(): Promise<void> {
    this.isClosed = true;
    this.log.close();
    await this.unsaved.settled();
    const { requests, bootServer, frames } = this.sockets;
    await Promise.all(
      [requests, bootServer].map((socket) => new Promise<void>((resolve) => socket.close(() => resolve()))),
    );
    await frames?.close();
  }

  private listen(socket: Socket, port67: boolean): void {
    socket.on('message', (datagram, peer) => {
      this.log.count('received');
      if (this.options.isPaused?.() === true) return;
      if (peer.port === 0) return this.log.count('garbage'); // no reply can be sent to port 0
      const admission = this.queue.admit(
        datagram,
        { address: parseIpv4(peer.address) ?? ipv4Any, port: peer.port, socket, port67 },
        performance.now(),
      );
      if (admission === 'waiting') this.work();
      else if (admission === 'repeated') this.log.count('repeated');
      else this.overload();
    });
    socket.on('error', (error) => this.logError(error));
  }

  /** Processes requests in small batches, yielding to the event loop in between. */
  private work(): void {
    if (this.isWorking) return;
    this.isWorking = true;
    setImmediate(() => {
      this.isWorking = false;
      if (this.isClosed) return;
      const batch = this.queue.size < overloadQueueLength ? requestsPerBatch : requestsPerOverloadedBatch;
      for (let turn = 0; turn < batch; turn++) {
        const queued = this.queue.next();
        if (queued === undefined) break;
        this.guarded(queued.from, () => this.processRequest(queued));
      }
      this.unsaved.flush();
      if (this.queue.size > 0) this.work();
    });
  }

  /** Logs and swallows errors, so that one machine's failure does not stop others from booting. */
  private guarded(from: UdpAddress, work: () => void): void {
    try {
      work();
    } catch (error) {
      this.logError(error, from);
    }
  }

  private processRequest(queued: QueuedRequest<Source>): void {
    const request = this.read(queued);
    if (request === undefined || isProbeToDrop(request, (address) => this.options.callbacks.isServer(address))) return;
    this.handle(request, queued.from);
  }

  /** Returns undefined for a malformed datagram. */
  private read({ datagram, from }: QueuedRequest<Source>): DhcpPacket | undefined {
    try {
      return decodePacket(datagram);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.log.count('garbage');
      this.log.logRateLimited('warn', 'dhcp.garbage', {
        from: `${from.address}:${from.port}`,
        bytes: datagram.length,
        code: error.code,
        detail: error.message,
      });
      return undefined;
    }
  }

  reconsider(): void {
    if (this.isClosed || this.options.isPaused?.() === true) return;
    this.held.retry(({ request, source }) => {
      let isAnswered = false;
      this.guarded(source, () => {
        const reply = this.decide(request, source);
        if (reply.kind !== 'reply' || reply.exchange.event !== 'dhcp.proxy-offer') return;
        isAnswered = true;
        this.send({ reply, bytes: encodePacket(reply.packet), request, source });
      });
      return isAnswered;
    }, performance.now());
  }

  private decide(request: DhcpPacket, source: Source): DhcpDecision {
    const { address, callbacks, leases, clock } = this.options;
    const context: DhcpContext = {
      server: address,
      names: this.names,
      callbacks,
      leases,
      now: clock.now(),
      port: source.port67 ? 67 : 4011,
    };
    return answerDhcp(request, context);
  }

  /** Returns true for the DISCOVER of a boot ROM that would get a proxy offer if it were known. */
  private awaitsProxyOffer({ reason, asked, relay }: DhcpExchange): boolean {
    const { callbacks, address } = this.options;
    return reason === 'unknown-machine' && asked === 'DISCOVER' && callbacks.mode(relay ?? address) === 'proxy';
  }

  private handle(request: DhcpPacket, source: Source): void {
    const reply = this.decide(request, source);
    const client = request.chaddr.toString('latin1');
    if (reply.kind === 'silence') {
      if (this.awaitsProxyOffer(reply.exchange)) this.held.hold(client, { request, source }, performance.now());
      this.report(reply.exchange, request, source, undefined);
      return;
    }
    const outgoing: Outgoing = { reply, bytes: encodePacket(reply.packet), request, source };
    if (!reply.commits && !this.unsaved.has(client)) this.send(outgoing);
    else if (!this.unsaved.add(client, outgoing)) this.overload();
  }

  private send({ reply, bytes, request, source }: Outgoing): void {
    const { packet, exchange } = reply;
    const { address, clientPort = 68, clock } = this.options;
    const route = this.broadcastFallback.route(
      reply.route,
      packet.chaddr.toString('latin1'),
      exchange.asked,
      clock.now(),
    );
    const { requests, frames } = this.sockets;
    const sendDatagram = (datagram: Buffer, to: UdpAddress): void =>
      (route.kind === 'source' ? source.socket : requests).send(datagram, to.port, to.address, (error) => {
        if (error !== null) this.sendFailed(to, exchange, error);
      });
    const taken = deliverReply(bytes, packet, route, source, {
      server: address,
      serverPort: this.serverPort,
      clientPort,
      frames,
      sendDatagram,
    });
    this.report(exchange, request, source, taken);
  }

  private report(exchange: DhcpExchange, request: DhcpPacket, source: Source, route: Route['kind'] | undefined): void {
    this.log.exchange(exchange, route);
    this.options.observe?.(exchange, source.port, request);
  }

  private sendFailed(to: UdpAddress, exchange: DhcpExchange, error: Error): void {
    this.log.count('send-failed');
    this.log.logRateLimited('warn', 'dhcp.send-failed', {
      to: `${to.address}:${to.port}`,
      mac: exchange.mac,
      reason: systemCode(error) ?? errorMessage(error),
    });
  }

  /** Drops replies whose leases could not be written to the disk. */
  private dropUnsaved(replies: readonly Outgoing[], error: unknown): void {
    this.log.count('unkept', replies.length);
    const hint = error instanceof FarmError ? error.hint : undefined;
    this.log.logRateLimited('error', 'dhcp.unkept', { replies: replies.length, reason: errorMessage(error), hint });
  }

  private logError(error: unknown, from?: UdpAddress): void {
    this.log.count('fault');
    this.log.logRateLimited('error', 'dhcp.fault', {
      from: from === undefined ? undefined : `${from.address}:${from.port}`,
      detail: errorMessage(error),
    });
  }

  private overload(): void {
    this.log.overload(() => this.queue.size);
  }
}
