// Finds port conflicts for `farm doctor` by binding each port as `farm serve` does. Listing sockets is not enough: DHCP
// on another NIC is harmless, and a socket on `::` may or may not accept IPv4.

import { createServer } from 'node:net';
import { type Ipv4, ipv4, ipv4Any } from '../../base/addresses.ts';
import { FarmError } from '../../base/errors.ts';
import { takenPortHint } from '../../base/network/bind-error.ts';
import { openUdp } from '../../base/network/datagrams.ts';
import { listen } from '../../boot/http/listen.ts';
import { httpPortHint, httpsPortHint } from '../../boot/http/port-hints.ts';
import type { Farm } from '../../config/farm.ts';
import { trustOf } from '../../config/trust.ts';
import { listensForDhcp } from '../../overlays/live.ts';
import type { Finding } from '../finding.ts';

export interface WantedPort {
  readonly protocol: 'tcp' | 'udp';
  readonly port: number;
  readonly service: string;
  /** If set, servers on other NICs may use the same port. */
  readonly boundToNic: boolean;
  /** How to choose another port. */
  readonly hint?: string;
}

/** A port, and the result of an attempt to open it. */
export interface TriedPort extends WantedPort {
  readonly found: 'free' | 'taken' | 'unknown';
}

export function wantedPorts({ httpPort, tls, networks }: Farm): readonly WantedPort[] {
  const dhcp: readonly WantedPort[] = [
    { protocol: 'udp', port: 67, service: 'DHCP', boundToNic: true },
    { protocol: 'udp', port: 4011, service: 'PXE', boundToNic: true },
  ];
  return [
    ...(networks.some((network) => network.dhcp !== 'off') ? dhcp : []),
    { protocol: 'udp', port: 69, service: 'TFTP', boundToNic: false },
    { protocol: 'tcp', port: httpPort, service: 'HTTP', boundToNic: false, hint: httpPortHint(httpPort) },
    ...(tls === undefined
      ? []
      : [
          {
            protocol: 'tcp',
            port: tls.port,
            service: 'HTTPS',
            boundToNic: false,
            hint: httpsPortHint(tls.port),
          } as const,
        ]),
    { protocol: 'tcp', port: 2049, service: 'NFS', boundToNic: false },
    { protocol: 'udp', port: 2049, service: 'NFS', boundToNic: false },
  ];
}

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

export function portFindings(tried: readonly TriedPort[], serving: boolean): readonly Finding[] {
  if (serving) return [{ check: 'ports', state: 'ok', message: 'farm serve is listening on its ports' }];
  if (tried.every(({ found }) => found === 'free'))
    return [{ check: 'ports', state: 'ok', message: 'free; the server is not running' }];
  const taken = tried.filter(({ found }) => found === 'taken');
  if (taken.length === 0) return [{ check: 'ports', state: 'ok', message: 'not all tried; the server is not running' }];
  return taken.map(({ protocol, port, service, hint }) => ({
    check: 'ports',
    state: 'bad',
    message: `another program uses ${protocol.toUpperCase()} port ${port}, which ${service} needs`,
    hint: takenPortHint({ transport: protocol === 'tcp' ? 'TCP' : 'UDP', port, hint }),
  }));
}
