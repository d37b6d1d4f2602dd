// Finds port conflicts for `farm doctor` by binding each port as `farm serve` does. Listing sockets is not enough: DHCP
// on another NIC is harmless, and a socket on `::` may or may not accept IPv4.
import { createServer } from 'node:net';
import { ipv4Any } from '../../base/addresses.ts';
import { FarmError } from '../../base/errors.ts';
import { openUdp } from '../../base/network/datagrams.ts';
import { listen } from '../../boot/http/listen.ts';
import type { Farm, Network } from '../config/farm.ts';
import { listensForDhcp } from '../published/live.ts';
import { type TriedPort, type WantedPort, wantedPorts } from './doctor.ts';

export async function tryPorts(farm: Farm): Promise<readonly TriedPort[]> {
  const direct = farm.networks.filter(({ link }) => link.kind === 'direct');
  const tried: TriedPort[] = [];
  for (const wanted of wantedPorts(farm)) {
    const found = new Set<TriedPort['found']>();
    for (const network of direct)
      if (!wanted.boundToNic || listensForDhcp(network, farm.networks)) found.add(await tryPort(wanted, network));
    tried.push({ ...wanted, found: found.has('taken') ? 'taken' : found.has('unknown') ? 'unknown' : 'free' });
  }
  return tried;
}

async function tryPort(
  { protocol, port, boundToNic }: WantedPort,
  { server: address, link }: Network,
): Promise<TriedPort['found']> {
  try {
    if (protocol === 'udp')
      (await openUdp(boundToNic ? { address: ipv4Any, port, interface: link.interface } : { address, port })).close();
    else {
      const server = createServer();
      await listen(server, { address, port });
      server.close();
    }
    return 'free';
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    // Other checks report missing permissions, NICs and addresses.
    return error.code === 'port.taken' ? 'taken' : 'unknown';
  }
}
