// Farm's side of the HTTP benchmark: the HTTP server, plus a UDP echo in the same event loop as a stand-in for DHCP.
// Prints `ready`.
//
// Usage: node farm.mjs DIRECTORY PORT TLS_PORT ECHO_PORT CERTIFICATE KEY
import { createSocket } from 'node:dgram';
import { ipv4 } from '../../src/base/addresses.ts';
import { systemClock } from '../../src/base/clock.ts';
import { silentLog } from '../../src/base/log.ts';
import { startHttpServer } from '../../src/boot/http/server.ts';

const [directory = '', port, tlsPort, echoPort, certificate = '', key = ''] = process.argv.slice(2);
await startHttpServer({
  address: ipv4('127.0.0.1'),
  port: Number(port),
  tls: { certificate, key, port: Number(tlsPort) },
  routes: async ({ path }) => ({ kind: 'file', directory, path }),
  log: silentLog,
  clock: systemClock,
  limits: { connectionsPerClient: 1000 },
});
const echo = createSocket('udp4');
echo.on('message', (datagram, peer) => echo.send(datagram, peer.port, peer.address));
echo.bind(Number(echoPort), '127.0.0.1', () => console.log('ready'));
