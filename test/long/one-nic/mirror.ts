// Lets the internet host of a lab stand for Debian's mirrors. Its port 80 leads through a unix socket to this process,
// which fetches from those mirrors and from nowhere else. So no packet of the lab leaves by the machine's interface.
import { once } from 'node:events';
import { createServer, request } from 'node:http';
import { join } from 'node:path';
import type { Lab } from '../../../src/lab/lab.ts';
import { internetNamespace } from '../../support/lab-internet.ts';

/** Returns the function that ends the relay. */
export async function relayMirrors(lab: Lab, hosts: readonly string[]): Promise<() => void> {
  const server = createServer((incoming, response) => {
    const { headers, method, url: path } = incoming;
    if (!hosts.includes(headers.host ?? '')) return void response.writeHead(403).end();
    const outgoing = request({ host: headers.host, method, path, headers }, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers)),
    );
    outgoing.on('error', (error) => response.destroy(error)).end();
  });
  const socket = join(lab.directory, 'mirror.sock');
  await once(server.listen(socket), 'listening');
  const relay = ['socat', 'TCP-LISTEN:80,fork,reuseaddr', `UNIX-CONNECT:${socket}`];
  lab.spawn('nsenter', [`--net=${internetNamespace(lab)}`, ...relay], 'ignore');
  return () => {
    server.close();
    server.closeAllConnections();
  };
}
