// Asks behind routers whether anybody uses an address, by ICMP echo (RFC 792).
// A child process holds the raw socket, because Node.js has none. The routing table decides where the question goes.
import { createInterface } from 'node:readline';
import ping from '../../helpers/ping.pl' with { type: 'text' };
import { parseIpv4 } from '../addresses.ts';
import { FarmError } from '../errors.ts';
import { KeptChild } from '../kept-child.ts';
import { perlProgram } from '../perl.ts';
import { Askings, type ProbeDoor, type ProbeDoorOptions } from './probe.ts';

/** Never throws: errors go to `onLost`, and the socket is opened again. */
export function openPing({ onOpen, onLost }: ProbeDoorOptions): ProbeDoor {
  const child = new KeptChild({
    program: perlProgram(ping),
    args: [],
    listen(output, opened) {
      createInterface({ input: output }).on('line', (line) => {
        if (line === 'open') {
          opened();
          onOpen();
        } else hear(line);
      });
    },
    errorOf: pingError,
    onEnd: () => askings.abandon(),
    onLost,
  });
  const askings = new Askings((address) => child.input?.write(`${address}\n`) !== undefined);

  function hear(line: string): void {
    const [what, text = ''] = line.split(' ');
    const address = parseIpv4(text);
    if (address !== undefined) askings.settle(address, { kind: what === 'answer' ? 'answered' : 'unknown' });
  }

  return {
    tried: child.tried,
    get isOpen() {
      return child.input !== undefined;
    },
    probe: (address) => askings.ask(address),
    close() {
      const closed = child.close();
      askings.abandon();
      return closed;
    },
  };
}

function pingError(code: string): FarmError {
  if (code === 'EACCES' || code === 'EPERM') {
    return new FarmError(
      'ping.privilege',
      'this user may not open a raw ICMP socket',
      'run as root, or in a systemd unit with AmbientCapabilities=CAP_NET_RAW',
    );
  }
  return new FarmError('ping.failed', `the ICMP socket ended: ${code}`);
}
