// Tests that a TFTP transfer gets no socket to an address that cannot be sent to.
import { expect, it } from 'vitest';
import { ipv4 } from '../../src/base/addresses.ts';
import { openTransferSocket } from '../../src/tftp/transfer-socket.ts';

it('no socket opens to an address that cannot be answered', async () => {
  // A sender can write any source address into a datagram. This socket may not speak to a broadcast address, whatever
  // the routes of this machine are.
  await expect(openTransferSocket(ipv4('127.0.0.1'), { address: '127.255.255.255', port: 4000 })).rejects.toThrow(
    'EACCES',
  );
});
