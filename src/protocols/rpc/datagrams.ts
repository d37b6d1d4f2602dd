// RPC over UDP: one datagram per call and reply (RFC 5531 5, RFC 1813 2.2).
import { type Ipv4, ipv4FromPeer } from '../../base/addresses.ts';
import { ByteWriter } from '../../base/bytes.ts';
import { errorMessage, WireError } from '../../base/errors.ts';
import type { openUdp } from '../../base/network/datagrams.ts';
import type { RpcLimits } from './limits.ts';
import type { Reply, Tail } from './message.ts';
import type { Peer } from './program.ts';

/** Maximum UDP payload over IPv4. */
const maxDatagramBytes = 65_507;

/** Initial reply buffer size in bytes. */
const writerCapacity = 256;

type Socket = Awaited<ReturnType<typeof openUdp>>;

interface Sender {
  readonly address: string;
  readonly port: number;
}

interface DatagramEvents {
  readonly answer: (peer: Peer, message: Buffer) => Reply | Promise<Reply>;
  /** Encodes a reply and returns any trailing payload to send after it. */
  readonly encode: (writer: ByteWriter, reply: Reply) => Tail | undefined;
  /** Called when a call or reply is dropped; the client will retransmit. */
  readonly dropped: (client: Ipv4, reason: string) => void;
}

/** UDP has no flow control, so calls over the limits are dropped. */
export class DatagramServer {
  private readonly socket: Socket;
  private readonly limits: RpcLimits;
  private readonly events: DatagramEvents;
  /** The calls that are waiting, by sender, xid and length. */
  private readonly inFlight = new Set<string>();
  private state: 'open' | 'ending' | 'closed' = 'open';
  private settled: () => void = () => {};

  constructor(socket: Socket, limits: RpcLimits, events: DatagramEvents) {
    this.socket = socket;
    this.limits = limits;
    this.events = events;
    socket.on('message', (message: Buffer, from: Sender) => this.handle(message, from));
  }

  /** Stops accepting calls, and resolves once pending ones are answered. */
  end(): Promise<void> {
    this.state = 'ending';
    return new Promise((resolve) => {
      this.settled = resolve;
      if (this.inFlight.size === 0) resolve();
    });
  }

  /** Pending calls get no reply. */
  close(): Promise<void> {
    this.state = 'closed';
    return new Promise((resolve) => this.socket.close(() => resolve()));
  }

  private handle(message: Buffer, from: Sender): void {
    const client = ipv4FromPeer(from.address);
    if (client === undefined || this.state !== 'open') return;
    const key = `${client} ${from.port} ${message.toString('hex', 0, 4)} ${message.length}`;
    // A client repeats a call that waits long, and its copies would use up the limit. One reply answers them all.
    if (this.inFlight.has(key)) return;
    if (this.inFlight.size >= this.limits.datagramsInFlight) {
      this.events.dropped(client, `more than ${this.limits.datagramsInFlight} calls under way`);
      return;
    }
    try {
      const reply = this.events.answer({ client, port: from.port, transport: 'udp' }, message);
      if (reply instanceof Promise) this.sendLater(key, client, from, reply);
      else this.send(client, from, reply);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      this.events.dropped(client, errorMessage(error));
    }
  }

  private sendLater(key: string, client: Ipv4, from: Sender, reply: Promise<Reply>): void {
    this.inFlight.add(key);
    const done = () => {
      this.inFlight.delete(key);
      if (this.inFlight.size === 0) this.settled();
    };
    void reply.then(
      (settled) => {
        this.send(client, from, settled);
        done();
      },
      (error: unknown) => {
        this.events.dropped(client, errorMessage(error));
        done();
      },
    );
  }

  private send(client: Ipv4, to: Sender, reply: Reply): void {
    if (this.state === 'closed') return;
    let writer = new ByteWriter(writerCapacity);
    let tail = this.events.encode(writer, reply);
    if (writer.length + (tail?.bytes.length ?? 0) > maxDatagramBytes) {
      // Replace an oversized reply with an error, or the client would wait forever. The call may succeed over TCP.
      writer = new ByteWriter(writerCapacity);
      tail = this.events.encode(writer, { kind: 'system-error', xid: reply.xid });
    }
    if (this.socket.getSendQueueSize() >= this.limits.outputBytes) {
      this.events.dropped(client, 'answers wait to be sent');
      return;
    }
    const parts = tail === undefined ? [writer.bytes()] : [writer.bytes(), tail.bytes];
    try {
      this.socket.send(parts, to.port, to.address, (error) => {
        tail?.sent?.();
        if (error) this.events.dropped(client, error.message);
      });
    } catch (error) {
      this.events.dropped(client, errorMessage(error)); // the sender's port is 0
    }
  }
}
