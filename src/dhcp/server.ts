// The DHCP and BOOTP service of one network interface: reads requests and sends the replies (RFC 2131, RFC 951).
// The ports are 67, and 4011 for PXE boot server requests (PXE 2.1).
import type { Socket } from 'node:dgram';
import { hostname } from 'node:os';
import { type Ipv4, ipv4Any, parseIpv4 } from '../base/addresses.ts';
import type { Clock } from '../base/clock.ts';
import { FarmError, sentence, systemCode, WireError } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { openUdp } from '../base/network/datagrams.ts';
import { type FrameDoor, openFrames } from '../base/network/ethernet-frames.ts';
import type { Service } from '../base/service.ts';
import { answerDhcp, type DhcpAnswer, type DhcpContext, type DhcpExchange } from './answer.ts';
import { ExchangeLog } from './exchange-log.ts';
import { type Arrived, Intake } from './intake.ts';
import { deliver, type UdpAddress } from './outlet.ts';
import { type DhcpPacket, decodePacket, encodePacket } from './packet.ts';
import type { DhcpQuestions, Leases } from './questions.ts';
import type { Route } from './route.ts';
import { UnheardReplies } from './unheard.ts';
import { UnsavedReplies } from './unsaved-replies.ts';

export interface DhcpServerOptions {
  /** Address of the server on the network that it serves: the server identifier (option 54). */
  readonly address: Ipv4;
  /** Name of the only interface to receive and send on. Without a name the routing table decides where a broadcast leaves, and no frames are sent. */
  readonly interface?: string;
  /** UDP port of requests, by default 67; replies to relay agents go to the same number. */
  readonly port?: number;
  /** UDP port on which PXE ROMs ask a boot server, by default 4011. */
  readonly bootServerPort?: number;
  /** UDP port of clients, by default 68. */
  readonly clientPort?: number;
  readonly questions: DhcpQuestions;
  /** The dynamic leases. `stable` settles when every lease granted so far is on the disk: replies that promise a lease wait for that. */
  readonly leases: Leases & { stable(): Promise<void> };
  readonly log: Log;
  /** Called for every request that the rules decided on, answered or not, once its reply is sent. */
  readonly observe?: (exchange: DhcpExchange, sourcePort: number) => void;
  readonly clock: Clock;
}

export interface DhcpService extends Service {
  /**
   * Counts of each event since the start: `received`, `garbage`, `repeated`, `overload`, `send-failed`, `unkept`, `fault`, and those of the exchanges
   * (`dhcp.offer`, ...).
   */
  counters(): ReadonlyMap<string, number>;
}

/** Bytes of the socket's receive buffer: 100 ms of 10,000 exchanges a second, whose datagrams take up to 2.3 kB each. */
const receiveBuffer = 4 << 20;

/** Answers between two looks at the sockets. Each look brings up to 32 datagrams, so reading keeps ahead, and `Intake` decides what is dropped. */
const answersInTurn = 8;

/** Effect of the loss of raw frames, logged with every reason for that loss. */
const consequence = 'replies to machines that have no address yet are broadcast to the whole network';

/** Starts the service on 0.0.0.0, because broadcasts reach no socket that is bound to a unicast address. Throws the `FarmError`s of `openUdp`. */
export async function startDhcpServer(options: DhcpServerOptions): Promise<DhcpService> {
  const { interface: name, port = 67, bootServerPort = 4011, log } = options;
  const open = (number: number) => openUdp({ address: ipv4Any, port: number, broadcast: true, receiveBuffer, interface: name });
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
    sockets: [requests, bootServer].map((socket) => `udp ${ipv4Any}:${socket.address().port}${name === undefined ? '' : ` on ${name}`}`),
    counters: () => new Map(server.counters),
    close: () => {
      closed ??= server.close();
      return closed;
    },
  };
}

/** Opens the interface for raw frames to machines without an address. A failure is logged once and tried again; replies are broadcast meanwhile. */
function openUnicast(name: string, log: Log): FrameDoor {
  let trouble: string | undefined;
  return openFrames({
    interface: name,
    etherType: 0,
    filter: [[0x06, 0, 0, 0]],
    groups: [],
    onFrame: () => {},
    onOpen: () => {
      if (trouble !== undefined) log('info', 'dhcp.unicast-ready', { interface: name });
      trouble = undefined;
    },
    onLost: (error, retryMilliseconds) => {
      if (trouble !== error.code)
        log('warn', 'dhcp.unicast-lost', { interface: name, reason: sentence(error), hint: error.hint, retryMilliseconds, consequence });
      trouble = error.code;
    },
  });
}

interface Doors {
  readonly requests: Socket;
  readonly bootServer: Socket;
  readonly frames: FrameDoor | undefined;
}

/** Address that a request came from, and the socket that received the request. */
interface Source extends UdpAddress {
  readonly socket: Socket;
  readonly port67: boolean;
}

interface Outgoing {
  readonly reply: Extract<DhcpAnswer, { readonly kind: 'reply' }>;
  readonly bytes: Buffer;
  readonly source: Source;
}

class DhcpServer {
  private readonly options: DhcpServerOptions;
  private readonly doors: Doors;
  /** Names of this machine, by which a BOOTP client may call its server. */
  private readonly names: readonly string[];
  private readonly serverPort: number;
  private readonly log: ExchangeLog;
  private readonly intake = new Intake<Source>();
  private readonly unheard = new UnheardReplies();
  private readonly unsaved: UnsavedReplies<Outgoing>;
  private isWorking = false;
  private isClosed = false;

  constructor(options: DhcpServerOptions, doors: Doors) {
    this.options = options;
    this.doors = doors;
    const machine = hostname().toLowerCase();
    this.names = [machine, machine.split('.')[0] ?? machine];
    this.serverPort = doors.requests.address().port;
    this.log = new ExchangeLog(options.log, options.clock);
    this.unsaved = new UnsavedReplies<Outgoing>({
      stable: () => options.leases.stable(),
      release: (outgoing) => this.guarded(outgoing.source, () => this.send(outgoing)),
      lost: (replies, error) => this.unkept(replies, error),
    });
    this.listen(doors.requests, true);
    this.listen(doors.bootServer, false);
  }

  get counters(): ReadonlyMap<string, number> {
    return this.log.counters;
  }

  async close(): Promise<void> {
    this.isClosed = true;
    this.log.close();
    await this.unsaved.settled();
    const { requests, bootServer, frames } = this.doors;
    await Promise.all([requests, bootServer].map((socket) => new Promise<void>((resolve) => socket.close(() => resolve()))));
    await frames?.close();
  }

  private listen(socket: Socket, port67: boolean): void {
    socket.on('message', (datagram, peer) => {
      this.log.count('received');
      if (peer.port === 0) return this.log.count('garbage'); // no reply can be sent to port 0
      const admission = this.intake.admit(datagram, { address: parseIpv4(peer.address) ?? ipv4Any, port: peer.port, socket, port67 }, performance.now());
      if (admission === 'waiting') this.work();
      else if (admission === 'repeated') this.log.count('repeated');
      else this.overload();
    });
    socket.on('error', (error) => this.fault(error));
  }

  /** Answers requests in turns of a few, between which the event loop reads the sockets. */
  private work(): void {
    if (this.isWorking) return;
    this.isWorking = true;
    setImmediate(() => {
      this.isWorking = false;
      if (this.isClosed) return;
      for (let turn = 0; turn < answersInTurn; turn++) {
        const arrived = this.intake.next();
        if (arrived === undefined) break;
        this.guarded(arrived.from, () => this.take(arrived));
      }
      this.unsaved.flush();
      if (this.intake.size > 0) this.work();
    });
  }

  /** Logs an error of `work` and goes on: a question that fails, or a name that no reply can hold, concerns one machine, and the others have to boot. */
  private guarded(from: UdpAddress, work: () => void): void {
    try {
      work();
    } catch (error) {
      this.fault(error, from);
    }
  }

  private take(arrived: Arrived<Source>): void {
    const request = this.read(arrived);
    if (request !== undefined) this.handle(request, arrived.from);
  }

  /** Returns undefined for a datagram that is no DHCP or BOOTP message. */
  private read({ datagram, from }: Arrived<Source>): DhcpPacket | undefined {
    try {
      return decodePacket(datagram);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.log.count('garbage');
      this.log.logBounded('warn', 'dhcp.garbage', { from: `${from.address}:${from.port}`, bytes: datagram.length, code: error.code, detail: error.message });
      return undefined;
    }
  }

  private handle(request: DhcpPacket, source: Source): void {
    const { address, questions, leases, clock } = this.options;
    const context: DhcpContext = { server: address, names: this.names, questions, leases, now: clock.now(), port: source.port67 ? 67 : 4011 };
    const reply = answerDhcp(request, context);
    if (reply.kind === 'silence') {
      this.report(reply.exchange, source, undefined);
      return;
    }
    const outgoing: Outgoing = { reply, bytes: encodePacket(reply.packet), source };
    const client = request.chaddr.toString('latin1');
    if (!reply.commits && !this.unsaved.has(client)) this.send(outgoing);
    else if (!this.unsaved.add(client, outgoing)) this.overload();
  }

  private send({ reply, bytes, source }: Outgoing): void {
    const { packet, exchange } = reply;
    const { address, clientPort = 68, clock } = this.options;
    const route = this.unheard.route(reply.route, packet.chaddr.toString('latin1'), exchange.asked, clock.now());
    const { requests, frames } = this.doors;
    const sendDatagram = (datagram: Buffer, to: UdpAddress): void =>
      (route.kind === 'source' ? source.socket : requests).send(datagram, to.port, to.address, (error) => {
        if (error !== null) this.sendFailed(to, exchange, error);
      });
    const taken = deliver(bytes, packet, route, source, { server: address, serverPort: this.serverPort, clientPort, frames, sendDatagram });
    this.report(exchange, source, taken);
  }

  private report(exchange: DhcpExchange, source: Source, route: Route['kind'] | undefined): void {
    this.log.exchange(exchange, route);
    this.options.observe?.(exchange, source.port);
  }

  private sendFailed(to: UdpAddress, exchange: DhcpExchange, error: Error): void {
    this.log.count('send-failed');
    this.log.logBounded('warn', 'dhcp.send-failed', { to: `${to.address}:${to.port}`, mac: exchange.mac, reason: systemCode(error) ?? sentence(error) });
  }

  /** Drops replies whose leases could not be written to the disk. */
  private unkept(replies: readonly Outgoing[], error: unknown): void {
    this.log.count('unkept', replies.length);
    const hint = error instanceof FarmError ? error.hint : undefined;
    this.log.logBounded('error', 'dhcp.unkept', { replies: replies.length, reason: sentence(error), hint });
  }

  private fault(error: unknown, from?: UdpAddress): void {
    this.log.count('fault');
    this.log.logBounded('error', 'dhcp.fault', { from: from === undefined ? undefined : `${from.address}:${from.port}`, detail: sentence(error) });
  }

  private overload(): void {
    this.log.overload(() => this.intake.size);
  }
}
