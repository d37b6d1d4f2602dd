// Tells nodes the server's time by SNTP, so that their clocks agree with the times of the files that they write.
import type { Ipv4 } from '../base/addresses.ts';
import type { Clock } from '../base/clock.ts';
import { FarmError, sentence } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { openUdp } from '../base/network/datagrams.ts';
import type { Service } from '../base/service.ts';
import { ntpAnswer } from './answer.ts';

export const ntpPort = 123;

/** Starts the service. Logs why and returns undefined if the port cannot be had: nodes boot without it, and chrony or ntpd may answer there. */
export async function startNtpServer(address: Ipv4, clock: Clock, log: Log): Promise<Service | undefined> {
  try {
    const socket = await openUdp({ address, port: ntpPort });
    const failed = (error: Error | null): void => {
      if (error !== null) log('debug', 'ntp.unsent', { error: sentence(error) });
    };
    socket.on('error', failed).on('message', (request, from) => {
      const answer = ntpAnswer(request, clock.now());
      if (answer !== undefined && from.port !== 0) socket.send(answer, from.port, from.address, failed);
    });
    return { name: 'ntp', sockets: [`udp ${address}:${ntpPort}`], close: () => new Promise((closed) => socket.close(closed)) };
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    const hint = error.code === 'port.taken' ? 'nodes ask that program for the time: let it answer them' : error.hint;
    log('warn', 'ntp.absent', { reason: error.message, hint });
    return undefined;
  }
}
