// TFTP server (RFC 1350 4). Each transfer gets its own socket, or shares the listening one in single-port mode.
import type { RemoteInfo, Socket } from 'node:dgram';
import { type Ipv4, ipv4FromPeer } from '../../base/addresses.ts';
import type { Clock } from '../../base/clock.ts';
import { errorMessage, WireError } from '../../base/errors.ts';
import type { Fields, Level, Log } from '../../base/log.ts';
import { fullBudget, spendToken } from '../../base/log-budget.ts';
import { openUdp } from '../../base/network/datagrams.ts';
import type { Service } from '../../base/service.ts';
import type { UploadTarget } from '../../base/upload.ts';
import { maxUnfragmentedBlock } from './block-size.ts';
import { type Pacer, pacer } from './pacer.ts';
import { decode, encode } from './packet.ts';
import { type ActiveTransfer, handleTftpRequest, type TftpContext, type TftpRequest } from './request-handler.ts';
import type { TftpFile } from './tftp-files.ts';
import { clientKey, openTransferSocket, shareSocket } from './transfer-socket.ts';

export interface TftpLimits {
  /** Two for each of 2,000 PCs, since some retry from a new port. Each takes a socket and 50 to 200 kB. */
  readonly transfers: number;
  /** Loaders fetch one file at a time, but a rebooting node leaves a few stale transfers. */
  readonly transfersPerClient: number;
  /** Maximum window size in blocks. A boot ROM's receive ring holds at most 64. */
  readonly windowsize: number;
  /** Grace period for active transfers at shutdown, in milliseconds. */
  readonly closing: number;
}

const defaultLimits: TftpLimits = { transfers: 4096, transfersPerClient: 16, windowsize: 64, closing: 5000 };

const busyLogIntervalMs = 1000;

/**
 * The time for which an MTU is remembered. Reading the MTU lists all interfaces, which is too slow for each request of
 * a room.
 */
const mtuLifetimeMs = 1000;

/** Holds a room's requests, and in single-port mode all ACKs. Bytes, capped by net.core.rmem_max. */
const receiveBuffer = 2 ** 22;

export interface TftpServerOptions {
  readonly address: Ipv4;
  /** UDP port, by default 69; 0 lets the system choose. */
  readonly port?: number;
  /** Interface to bind to. */
  readonly interface?: string;
  /**
   * Looks up a normalized relative `path`. A miss is retried in lowercase. Errors are logged, and the client gets a
   * generic one.
   */
  readonly source: (path: string, client: Ipv4) => Promise<TftpFile | undefined>;
  /** Returns the upload destination, or undefined to refuse. If absent, the server is read-only. */
  readonly upload?: (path: string, client: Ipv4) => Promise<UploadTarget | undefined>;
  /** Called as a download proceeds. One that the client ends after learning the file's size has no last event. */
  readonly observe?: TftpContext['observe'];
  /** Sends everything from the listening port, for firewalls without TFTP tracking. */
  readonly singlePort?: boolean;
  /** Maximum blksize. Defaults to what fits the interface's MTU. */
  readonly largestBlock?: number | undefined;
  /** A pacer that other services can ask to give way. */
  readonly pacer?: Pacer;
  readonly log: Log;
  readonly clock: Clock;
  readonly limits?: Partial<TftpLimits>;
}

interface Session {
  readonly request: string;
  readonly client: Ipv4;
  /** The transfer; absent while the file is looked up. */
  ongoing?: ActiveTransfer;
}

/** Starts the server. Throws the errors of `openUdp`. */
export async function startTftpServer(options: TftpServerOptions): Promise<Service> {
  const socket = await openUdp({
    address: options.address,
    port: options.port ?? 69,
    interface: options.interface,
    receiveBuffer,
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
  private mtuBlock: { readonly bytes: number; readonly at: number } | undefined;
  private isGraceOver = false;
  private readonly context: TftpContext;

  constructor(options: TftpServerOptions, socket: Socket) {
    this.options = options;
    this.socket = socket;
    this.limits = { ...defaultLimits, ...options.limits };
    this.shared = options.singlePort === true ? shareSocket(socket) : undefined;
    this.logBudget = fullBudget(options.clock.now());
    this.context = {
      source: options.source,
      upload: options.upload,
      observe: options.observe,
      log: options.log,
      logRateLimited: (level, event, fields) => this.logRateLimited(level, event, fields),
      clock: options.clock,
      pacer: options.pacer ?? pacer(),
      optionLimits: () => ({
        blksize: options.largestBlock ?? this.blockForMtu(),
        windowsize: this.limits.windowsize,
      }),
      endpoint: (peer) =>
        this.shared === undefined ? openTransferSocket(options.address, peer) : this.shared.open(peer),
      refuse: (peer, code, message) => {
        if (this.closing === undefined) socket.send(encode({ op: 'error', code, message }), peer.port, peer.address);
      },
    };
    socket.on('message', (datagram, peer) => this.handleDatagram(datagram, peer));
    socket.on('error', (error) => this.logRateLimited('warn', 'tftp.socket', { reason: errorMessage(error) }));
    const bound = socket.address();
    this.sockets = [`udp ${bound.address}:${bound.port}`];
  }

  close(): Promise<void> {
    this.closing ??= this.shutDown();
    return this.closing;
  }

  private blockForMtu(): number {
    const now = this.options.clock.now();
    if (this.mtuBlock === undefined || Math.abs(now - this.mtuBlock.at) >= mtuLifetimeMs)
      this.mtuBlock = { bytes: maxUnfragmentedBlock(this.options.address), at: now };
    return this.mtuBlock.bytes;
  }

  /** For events that any host can trigger with one datagram. */
  private logRateLimited(level: Level, event: string, fields: Fields): void {
    const { allowed, suppressed, next } = spendToken(this.logBudget, this.options.clock.now());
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
    this.context.pacer.yieldToRequests();
    const key = clientKey(peer);
    const identity = JSON.stringify(request);
    const before = this.sessions.get(key);
    if (before !== undefined) {
      if (before.ongoing === undefined) return; // the earlier request's file lookup is still running
      const earlier = { request: before.request, silentSince: before.ongoing.silentSince() };
      if (isDuplicateRequest(earlier, identity, this.options.clock.now())) {
        before.ongoing.requestRepeated(); // a second transfer would confuse the client
        return;
      }
      before.ongoing.end({ kind: 'gone', reason: 'the client started over' });
      this.sessions.delete(key);
    }
    if (this.isBusy(client)) return;
    const session: Session = { request: identity, client };
    this.sessions.set(key, session);
    const served = handleTftpRequest(
      this.context,
      { request, client, peer, at: this.options.clock.now() },
      (ongoing) => {
        session.ongoing = ongoing;
        if (this.isGraceOver) ongoing.end(shutdown);
      },
    ).finally(() => {
      if (this.sessions.get(key) === session) this.sessions.delete(key);
      this.activeTransfers.delete(served);
    });
    this.activeTransfers.add(served);
  }

  /** Over a limit, requests are dropped rather than refused, so the client retries and boots later. */
  private isBusy(client: Ipv4): boolean {
    let ofClient = 0;
    for (const session of this.sessions.values()) if (session.client === client) ofClient += 1;
    if (this.sessions.size < this.limits.transfers && ofClient < this.limits.transfersPerClient) return false;
    this.droppedRequests += 1;
    if (this.options.clock.now() - this.busyLoggedAt >= busyLogIntervalMs) {
      this.options.log('warn', 'tftp.busy', {
        client,
        transfers: this.sessions.size,
        ofClient,
        turnedAway: this.droppedRequests,
      });
      this.busyLoggedAt = this.options.clock.now();
      this.droppedRequests = 0;
    }
    return true;
  }

  /** Stops accepting requests. In single-port mode the socket stays open until the transfers end. */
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

/** After this much client silence, an identical request starts a new transfer. */
const duplicateWindowMs = 1000;

/** Address and port identify a transfer (RFC 1350 4), but a rebooted client reuses its port, so timing matters too. */
export function isDuplicateRequest(
  before: { readonly request: string; readonly silentSince: number | undefined },
  request: string,
  now: number,
): boolean {
  return (
    before.request === request && (before.silentSince === undefined || now - before.silentSince < duplicateWindowMs)
  );
}
