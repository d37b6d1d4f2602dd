// Asks whether a host is still on the network, by opening a TCP connection. Its kernel accepts or refuses it, so a host
// that is busy or swapping still answers.
import { connect } from 'node:net';
import type { Ipv4 } from '../addresses.ts';
import { systemCode } from '../errors.ts';

/** `unknown`: this machine could not ask, for example for lack of file descriptors. */
export type Reachability = 'answered' | 'silent' | 'unknown';

/** The wait for a connection. Linux repeats a SYN at least twice in this time. */
const connectTimeoutMs = 4000;

/** Never rejects. */
export function probeTcp(host: Ipv4, port: number, localAddress: Ipv4): Promise<Reachability> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, localAddress, timeout: connectTimeoutMs });
    const end = (result: Reachability): void => {
      socket.destroy();
      resolve(result);
    };
    socket.unref();
    socket.on('connect', () => end('answered'));
    socket.on('timeout', () => end('silent'));
    socket.on('error', (error) => {
      const code = systemCode(error);
      if (code === 'ECONNREFUSED' || code === 'ECONNRESET') end('answered');
      else end(code === 'EHOSTUNREACH' ? 'silent' : 'unknown');
    });
  });
}
