// Limits HTTP connections per client and in total. Excess connections are closed immediately.
import type { Socket } from 'node:net';
import { ipv4FromPeer, isLoopback } from '../../base/addresses.ts';
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';

export interface ConnectionLimits {
  /** Total limit, sized for 2,000 booting nodes with a download, reports and a stale connection each. */
  readonly connections: number;
  /** Maximum connections per client. A browser opens 6, a download manager 16. */
  readonly connectionsPerClient: number;
}

const busyLogIntervalMs = 1000;
const firstUserPort = 1024;

/** Returns a `connection` handler. With `behindProxy`, loopback is exempt from the per-client limit. */
export function limitConnections(
  limits: ConnectionLimits,
  behindProxy: boolean,
  log: Log,
  clock: Clock,
): (socket: Socket) => void {
  const ofClient = new Map<string, number>();
  let connections = 0;
  let turnedAway = 0;
  let busyAt = Number.NEGATIVE_INFINITY;
  return (socket) => {
    const client = socket.remoteAddress ?? 'local';
    // Only root can bind these ports. Its connection for a streamed root must not wait for those of the node's users.
    const key = (socket.remotePort ?? firstUserPort) < firstUserPort ? `${client} root` : client;
    const before = ofClient.get(key) ?? 0;
    const maxForClient =
      behindProxy && isLoopback(ipv4FromPeer(client)) ? limits.connections : limits.connectionsPerClient;
    if (connections >= limits.connections || before >= maxForClient) {
      socket.destroy();
      turnedAway += 1;
      if (Math.abs(clock.now() - busyAt) < busyLogIntervalMs) return;
      log('warn', 'http.busy', { client, connections, ofClient: before, turnedAway });
      busyAt = clock.now();
      turnedAway = 0;
      return;
    }
    connections += 1;
    ofClient.set(key, before + 1);
    socket.once('close', () => {
      connections -= 1;
      const left = (ofClient.get(key) ?? 1) - 1;
      if (left === 0) ofClient.delete(key);
      else ofClient.set(key, left);
    });
  };
}
