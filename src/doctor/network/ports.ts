// Finds port conflicts for `farm doctor` by binding each port as `farm serve` does. Listing sockets is not enough: DHCP
// on another NIC is harmless, and a socket on `::` may or may not accept IPv4.
import { createServer } from 'node:net';
import { type Ipv4, ipv4, ipv4Any } from '../../base/addresses.ts';
import { FarmError } from '../../base/errors.ts';
import { openUdp } from '../../base/network/datagrams.ts';
import { listen } from '../../boot/http/listen.ts';
import type { Farm } from '../../config/farm.ts';
import { trustOf } from '../../config/trust.ts';
import { listensForDhcp } from '../../overlays/live.ts';
import { type TriedPort, type WantedPort, wantedPorts } from '../doctor.ts';

/** Stands for a tunnel's address, which exists only while the server runs: only a listener on all addresses has it. */
const unusedAddress = ipv4('127.0.0.2');

export async function tryPorts(farm: Farm): Promise<readonly TriedPort[]> {
  const direct = farm.networks.filter(({ link }) => link.kind === 'direct');
  const tried: TriedPort[] = [];
  for (const wanted of wantedPorts(farm)) {
    const isInTunnel = wanted.service === 'NFS' && trustOf(farm).tunnel(farm) !== undefined;
    const found = new Set<TriedPort['found']>();
    for (const network of direct)
      if (!wanted.boundToNic || listensForDhcp(network, farm.networks))
        found.add(await tryPort(wanted, isInTunnel ? unusedAddress : network.server, network.link.interface));
    tried.push({ ...wanted, found: found.has('taken') ? 'taken' : found.has('unknown') ? 'unknown' : 'free' });
  }
  return tried;
}

async function tryPort(
  { protocol, port, boundToNic }: WantedPort,
  address: Ipv4,
  nic: string,
): Promise<TriedPort['found']> {
  try {
    if (protocol === 'udp')
      (await openUdp(boundToNic ? { address: ipv4Any, port, interface: nic } : { address, port })).close();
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
