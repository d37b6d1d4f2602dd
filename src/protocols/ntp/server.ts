// SNTP server that keeps node clocks consistent with NFS file timestamps.
import { type Ipv4, ipv4FromPeer } from '../../base/addresses.ts';
import type { Clock } from '../../base/clock.ts';
import { errorMessage, FarmError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { openUdp } from '../../base/network/datagrams.ts';
import type { Service } from '../../base/service.ts';
import { buildNtpReply } from './reply.ts';

export const ntpPort = 123;

/**
 * Logs and returns undefined if the port is unavailable. Nodes boot without it, and chrony or ntpd may be serving it.
 */
export async function startNtpServer(
  address: Ipv4,
  admits: (client: Ipv4) => boolean,
  clock: Clock,
  log: Log,
): Promise<Service | undefined> {
  try {
    const socket = await openUdp({ address, port: ntpPort });
    const failed = (error: Error | null): void => {
      if (error !== null) log('debug', 'ntp.unsent', { error: errorMessage(error) });
    };
    socket.on('error', failed).on('message', (request, from) => {
      const client = ipv4FromPeer(from.address);
      if (client === undefined || !admits(client)) return;
      const reply = buildNtpReply(request, clock.now());
      if (reply !== undefined && from.port !== 0) socket.send(reply, from.port, from.address, failed);
    });
    return {
      name: 'ntp',
      sockets: [`udp ${address}:${ntpPort}`],
      close: () => new Promise((closed) => socket.close(closed)),
    };
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    const hint =
      error.code === 'port.taken'
        ? 'nodes will ask that program for the time: configure it to answer them'
        : error.hint;
    log('warn', 'ntp.absent', { reason: error.message, hint });
    return undefined;
  }
}
