// The TFTP server: takes requests on one port and starts a transfer for each (RFC 1350 4).
// A transfer has a socket of its own, or all go through the one port.
import type { RemoteInfo, Socket } from 'node:dgram';
import { type Ipv4, ipv4FromPeer } from '../base/addresses.ts';
import { fullBudget, spend } from '../base/budget.ts';
import type { Clock } from '../base/clock.ts';
import { sentence, WireError } from '../base/errors.ts';
import type { Fields, Level, Log } from '../base/log.ts';
import { openUdp } from '../base/network/datagrams.ts';
import type { Service } from '../base/service.ts';
import type { UploadName } from '../base/upload.ts';
import { fittingBlock } from './block-size.ts';
import { pacer } from './pacer.ts';
import { decode, encode } from './packet.ts';
import { type Ongoing, type Serving, serve, type TftpRequest } from './serving.ts';
import type { TftpFile } from './tftp-files.ts';
import { clientKey, openTransferSocket, shareSocket } from './transfer-socket.ts';

export interface TftpLimits {
  /** Number of transfers at once: 1024 nodes that are switched on together, at two sockets and 200 kB each, are within any server. */
  readonly transfers: number;
  /** Number of transfers of one client. Loaders fetch one file at a time; a node that restarts leaves a few behind. */
  readonly transfersPerClient: number;
  /** Largest window in blocks: a ROM's receive ring holds 64 at best. */
  readonly windowsize: number;
  /** Time that transfers under way get to end when the server closes, in milliseconds. */
  readonly closing: number;
}

const defaultLimits: TftpLimits = { transfers: 1024, transfersPerClient: 16, windowsize: 64, closing: 5000 };

/** Shortest pause between two `tftp.busy` events, in milliseconds. */
const busyEvery = 1000;

/** Bytes of the receive buffer if there is a single port, where the ACKs of all transfers wait in one queue. The system may allow less (net.core.rmem_max). */
const sharedReceiveBuffer = 2 ** 22;

export interface TftpServerOptions {
  readonly address: Ipv4;
  /** UDP port, by default 69; 0 lets the system choose. */
  readonly port?: number;
  /** Name of the only network interface that requests are taken from. */
  readonly interface?: string;
  /**
   * Returns the file for a client's request; undefined if there is none. `path` is relative, with single slashes and without `..`. If there is no such file,
   * the path is tried once more in small letters. An error is logged, and the client gets a general one.
   */
  readonly source: (path: string, client: Ipv4) => Promise<TftpFile | undefined>;
  /** Returns the place where a client may write a file; undefined if it may not. Without this function nobody may write. */
  readonly upload?: (path: string, client: Ipv4) => Promise<UploadName | undefined>;
  /** True to send everything from the one port, for firewalls that know no TFTP. */
  readonly singlePort?: boolean;
  /** Bytes of the largest block. By default the largest that fits into one frame of the interface with `address`. */
  readonly largestBlock?: number | undefined;
  readonly log: Log;
  readonly clock: Clock;
  readonly limits?: Partial<TftpLimits>;
}

interface Session {
  readonly request: string;
  readonly client: Ipv4;
  /** The transfer; absent while the file is looked up. */
  ongoing?: Ongoing;
}

/** Starts the server. Throws the errors of `openUdp`. */
export async function startTftpServer(options: TftpServerOptions): Promise<Service> {
  const socket = await openUdp({
    address: options.address,
    port: options.port ?? 69,
    interface: options.interface,
    ...(options.singlePort === true ? { receiveBuffer: sharedReceiveBuffer } : {}),
  });
  return new TftpServer(options, socket);
}

class TftpServer implements Service {
  readonly sockets: readonly string[];
  readonly name = 'tftp';
  private readonly options: TftpServerOptions;
  private readonly socket: Socket;
  private readonly limits: TftpLimits;
  private readonly shared: ReturnType<typeof shareSocket> | undefined;
  /** Sessions by the client's transfer id. */
  private readonly sessions = new Map<string, Session>();
  private readonly activeTransfers = new Set<Promise<void>>();
  private logBudget: ReturnType<typeof fullBudget>;
  private droppedRequests = 0;
  private busyLoggedAt = Number.NEGATIVE_INFINITY;
  private closing: Promise<void> | undefined;
  private isGraceOver = false;
  private readonly serving: Serving;

  constructor(options: TftpServerOptions, socket: Socket) {
    this.options = options;
    this.socket = socket;
    this.limits = { ...defaultLimits, ...options.limits };
    this.shared = options.singlePort === true ? shareSocket(socket) : undefined;
    this.logBudget = fullBudget(options.clock.now());
    this.serving = {
      source: options.source,
      upload: options.upload,
      log: options.log,
      logBriefly: (level, event, fields) => this.logRateLimited(level, event, fields),
      clock: options.clock,
      pacer: pacer(),
      most: () => ({ blksize: options.largestBlock ?? fittingBlock(options.address), windowsize: this.limits.windowsize }),
      endpoint: (peer) => (this.shared === undefined ? openTransferSocket(options.address, peer) : this.shared.open(peer)),
      refuse: (peer, code, message) => {
        if (this.closing === undefined) socket.send(encode({ op: 'error', code, message }), peer.port, peer.address);
      },
    };
    socket.on('message', (datagram, peer) => this.handleDatagram(datagram, peer));
    socket.on('error', (error) => this.logRateLimited('warn', 'tftp.socket', { reason: sentence(error) }));
    const bound = socket.address();
    this.sockets = [`udp ${bound.address}:${bound.port}`];
  }

  close(): Promise<void> {
    this.closing ??= this.shutDown();
    return this.closing;
  }

  /** Logs an event that any stranger can cause with one datagram, within a budget of lines. */
  private logRateLimited(level: Level, event: string, fields: Fields): void {
    const { allowed, suppressed, next } = spend(this.logBudget, this.options.clock.now());
    this.logBudget = next;
    if (allowed) this.options.log(level, event, suppressed === 0 ? fields : { ...fields, suppressed });
  }

  private handleDatagram(datagram: Buffer, peer: RemoteInfo): void {
    const isRequest = datagram.length > 1 && datagram.readUInt16BE(0) <= 2;
    if (!isRequest && this.shared?.deliver(datagram, peer) === true) return;
    const client = ipv4FromPeer(peer.address);
    if (client === undefined || peer.port === 0 || this.closing !== undefined) return;
    try {
      const packet = decode(datagram);
      if (packet.op === 'read' || packet.op === 'write') this.handleRequest(packet, client, peer);
      else this.options.log('debug', 'tftp.stray', { client, op: packet.op });
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.options.log('debug', 'tftp.malformed', { client, code: error.code, reason: error.message });
    }
  }

  private handleRequest(request: TftpRequest, client: Ipv4, peer: RemoteInfo): void {
    const key = clientKey(peer);
    const identity = JSON.stringify(request);
    const before = this.sessions.get(key);
    if (before !== undefined) {
      if (before.ongoing === undefined) return; // the file of that request is still being looked up
      // The timer of that transfer answers a repeated request; a second transfer would only confuse the client.
      if (isRepeat({ request: before.request, heardAt: before.ongoing.heardAt() }, identity, this.options.clock.now())) return;
      before.ongoing.end({ kind: 'gone', reason: 'the client began anew' });
      this.sessions.delete(key);
    }
    if (this.isBusy(client)) return;
    const session: Session = { request: identity, client };
    this.sessions.set(key, session);
    const served = serve(this.serving, { request, client, peer, at: this.options.clock.now() }, (ongoing) => {
      session.ongoing = ongoing;
      if (this.isGraceOver) ongoing.end(shutdown);
    }).finally(() => {
      if (this.sessions.get(key) === session) this.sessions.delete(key);
      this.activeTransfers.delete(served);
    });
    this.activeTransfers.add(served);
  }

  /** Returns true if a limit is reached. The client then gets no answer rather than an error: it asks again, and boots when its turn comes. */
  private isBusy(client: Ipv4): boolean {
    let ofClient = 0;
    for (const session of this.sessions.values()) if (session.client === client) ofClient += 1;
    if (this.sessions.size < this.limits.transfers && ofClient < this.limits.transfersPerClient) return false;
    this.droppedRequests += 1;
    if (this.options.clock.now() - this.busyLoggedAt >= busyEvery) {
      this.options.log('warn', 'tftp.busy', { client, transfers: this.sessions.size, ofClient, turnedAway: this.droppedRequests });
      this.busyLoggedAt = this.options.clock.now();
      this.droppedRequests = 0;
    }
    return true;
  }

  /** Closes the server. Transfers through a single port need its socket until they end; requests are not taken any more either way. */
  private async shutDown(): Promise<void> {
    const closed = () => new Promise<void>((resolve) => this.socket.close(() => resolve()));
    if (this.shared === undefined) await closed();
    const grace = setTimeout(() => {
      this.isGraceOver = true;
      for (const { ongoing } of this.sessions.values()) ongoing?.end(shutdown);
    }, this.limits.closing);
    await Promise.all(this.activeTransfers);
    clearTimeout(grace);
    if (this.shared !== undefined) await closed();
  }
}

const shutdown = { kind: 'stop', message: 'The server is shutting down' } as const;

/** Time after the client's last packet in which an equal request is a repetition, in milliseconds. Later, the client has started anew. */
const repeatWithin = 1000;

/**
 * Returns true for a request that the network or an impatient client repeats. Address and port stand for one transfer (RFC 1350 4), and a client that reboots
 * takes the same port again. Requests are compared as text.
 */
export function isRepeat(before: { readonly request: string; readonly heardAt: number | undefined }, request: string, now: number): boolean {
  return before.request === request && (before.heardAt === undefined || now - before.heardAt < repeatWithin);
}
