// A loopback UDP proxy for TFTP clients, with seeded loss and delay.
import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';

export interface LossyUdp {
  readonly port: number;
  lost(): number;
  close(): void;
}

/** Delay of a late datagram, in milliseconds; others overtake it. */
const lateDelayMs = 3;

/**
 * Forwards to `serverPort`, then to the port that replies. `loss` and `late` are per-direction probabilities. Initial
 * requests are never dropped.
 */
export async function lossyUdp(serverPort: number, loss: number, random: () => number, late = 0): Promise<LossyUdp> {
  const front = createSocket('udp4');
  const flows = new Map<number, { readonly socket: Socket; to: number }>();
  let lost = 0;
  const isLost = () => {
    if (random() >= loss) return false;
    lost += 1;
    return true;
  };

  let isClosed = false;
  const carry = (run: () => void) => {
    if (late === 0 || random() >= late) run();
    else setTimeout(() => isClosed || run(), lateDelayMs);
  };

  function flow(clientPort: number): { readonly socket: Socket; to: number } {
    const socket = createSocket('udp4');
    const opened = { socket, to: serverPort };
    socket.on('message', (datagram, peer) => {
      opened.to = peer.port;
      if (!isLost()) carry(() => front.send(datagram, clientPort, '127.0.0.1'));
    });
    flows.get(clientPort)?.socket.close();
    flows.set(clientPort, opened);
    return opened;
  }

  /** A restarted client has closed its flow. */
  function forward(socket: Socket, datagram: Buffer, to: number): void {
    if ([...flows.values()].some((flow) => flow.socket === socket)) socket.send(datagram, to, '127.0.0.1');
  }

  front.on('message', (datagram, peer) => {
    const isRequest = datagram.length > 1 && datagram.readUInt16BE(0) <= 2;
    const known = flows.get(peer.port);
    const { socket, to } = known === undefined || (isRequest && known.to !== serverPort) ? flow(peer.port) : known;
    if (isRequest || !isLost()) carry(() => forward(socket, datagram, to));
  });
  front.bind(0, '127.0.0.1');
  await once(front, 'listening');
  return {
    port: front.address().port,
    lost: () => lost,
    close: () => {
      isClosed = true;
      front.close();
      for (const { socket } of flows.values()) socket.close();
    },
  };
}
