// Farm's side of the TFTP benchmarks: the TFTP server alone, and a UDP echo in the same event loop, which stands for
// DHCP.
//   node tftp-farm.mjs PORT ROOT [single]; `single`: all transfers through one port
// A parent process with a channel is told the ports. Between its messages `begin` and `end` the delays of the event
// loop are measured.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { ipv4 } from '../src/base/addresses.ts';
import { systemClock } from '../src/base/clock.ts';
import { silentLog } from '../src/base/log.ts';
import { startTftpServer } from '../src/tftp/server.ts';
import { tftpFileBelow } from '../src/tftp/tftp-files.ts';

const [port, root = '', mode] = process.argv.slice(2);
const echo = createSocket('udp4', (datagram, peer) => echo.send(datagram, peer.port, peer.address)).bind(
  0,
  '127.0.0.1',
);
await once(echo, 'listening');
const service = await startTftpServer({
  address: ipv4('127.0.0.1'),
  port: Number(port),
  source: (path) => tftpFileBelow(root, path),
  log: silentLog,
  clock: systemClock,
  largestBlock: 65_464,
  limits: { transfersPerClient: 1000 },
  singlePort: mode === 'single',
});
const delay = monitorEventLoopDelay({ resolution: 1 });
process.on('message', (word) => {
  if (word === 'begin') {
    delay.reset();
    delay.enable();
  } else {
    delay.disable();
    process.send?.({ p99: delay.percentile(99) / 1e6, max: delay.max / 1e6 });
  }
});
process.send?.({ echo: echo.address().port, tftp: Number(service.sockets[0]?.split(':')[1]) });
