// RPC client transport over UDP, with retransmission (RFC 5531 4).
import { randomInt } from 'node:crypto';
import type { RemoteInfo, Socket } from 'node:dgram';
import type { Ipv4 } from '../../../base/addresses.ts';
import { errorMessage, WireError } from '../../../base/errors.ts';
import { openUdp } from '../../../base/network/datagrams.ts';
import { type DecodedReply, decodeReply, encodeCall } from '../../rpc/client-message.ts';
import type { CallOutcome, CallTransport } from './remote-call.ts';

/** Measured from the first datagram. The last value is the timeout. */
const retransmitScheduleMs = [1000, 3000, 5000, 7000] as const;

interface PendingCall {
  readonly port: number;
  readonly to: Ipv4;
  readonly done: (reply: DecodedReply) => void;
}

/** A socket and its pending calls, by xid. */
interface ClientSocket {
  readonly socket: Socket;
  readonly awaited: Map<number, PendingCall>;
}

/** Opens one socket per source address. `timeScale` multiplies all timeouts, for tests. */
export function openUdpCalls(timeScale: number): CallTransport {
  const sockets = new Map<Ipv4, Promise<ClientSocket>>();
  const cancels = new Set<() => void>();
  const ended = { kind: 'none', reason: 'the server is shutting down', arrived: true } as const;
  let closed = false;

  function socketOf(address: Ipv4): Promise<ClientSocket> {
    const known = sockets.get(address);
    if (known !== undefined) return known;
    const opening = openUdp({ address, port: 0 }).then((socket) => {
      const awaited = new Map<number, PendingCall>();
      socket.on('message', (message: Buffer, from: RemoteInfo) => receive(awaited, message, from));
      socket.on('error', () => {}); // ignore errors such as ECONNREFUSED; each call has its own timeout
      socket.unref();
      return { socket, awaited };
    });
    sockets.set(address, opening);
    opening.catch(() => sockets.delete(address)); // the address may exist by the next call
    return opening;
  }

  const exchange: CallTransport['call'] = async (call, port) => {
    if (closed) return { ...ended, arrived: false };
    let calling: ClientSocket;
    try {
      calling = await socketOf(call.from);
    } catch (error) {
      return { kind: 'none', reason: errorMessage(error), arrived: false };
    }
    if (closed) return { ...ended, arrived: false };
    const { socket, awaited } = calling;
    const xid = newXid(awaited);
    const message = encodeCall(xid, call, call.args);
    return new Promise((resolve) => {
      const timers: NodeJS.Timeout[] = [];
      const end = (result: CallOutcome) => {
        for (const timer of timers) clearTimeout(timer);
        awaited.delete(xid);
        cancels.delete(cancel);
        resolve(result);
      };
      const cancel = () => end(ended);
      let sent = 0;
      const send = () => {
        sent += 1;
        socket.send(message, port, call.to, () => {}); // ignore errors: a missing route may return before the timeout
      };
      const expire = () => end({ kind: 'none', reason: `no answer from udp port ${port}`, arrived: true });
      cancels.add(cancel);
      awaited.set(xid, { port, to: call.to, done: (reply) => end({ kind: 'reply', reply, repeated: sent > 1 }) });
      send();
      for (const [index, time] of retransmitScheduleMs.entries())
        timers.push(setTimeout(index === retransmitScheduleMs.length - 1 ? expire : send, time * timeScale));
    });
  };

  const close = () => {
    closed = true;
    for (const cancel of [...cancels]) cancel();
    for (const calling of sockets.values()) {
      calling.then(
        ({ socket }) => socket.close(),
        () => {}, // the socket was never opened
      );
    }
    sockets.clear();
  };
  return { call: exchange, close };
}

/** Completes the matching call, ignoring replies from the wrong address or port. */
function receive(awaited: ReadonlyMap<number, PendingCall>, message: Buffer, from: RemoteInfo): void {
  try {
    const reply = decodeReply(message);
    const call = awaited.get(reply.xid);
    if (call !== undefined && call.to === from.address && call.port === from.port) call.done(reply);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
  }
}

/** Random, so that off-path hosts cannot forge replies. */
function newXid(taken: ReadonlyMap<number, unknown>): number {
  for (;;) {
    const xid = randomInt(2 ** 32);
    if (!taken.has(xid)) return xid;
  }
}
