// Explains why a TCP or UDP port cannot be opened.
import type { Ipv4 } from '../addresses.ts';
import { FarmError } from '../errors.ts';

export interface WantedPort {
  readonly transport: 'TCP' | 'UDP';
  readonly address: Ipv4;
  readonly port: number;
  readonly interface?: string | undefined;
}

/** The kernel's NFS server has no process for ss(8) to show, and need not be stopped. */
export function otherNfsServerHint(port: number): string {
  return port === 2049
    ? "; if it is this machine's own NFS server, limit that to another address: host= under [nfsd] in /etc/nfs.conf, " +
        'or Bind_Addr for nfs-ganesha (farm docs nodes/storage#farm-on-a-machine-with-its-own-nfs-server)'
    : '';
}

/** `reason` is a system error code, or else a description. */
export function bindError(wanted: WantedPort, reason: string, cause?: unknown): FarmError {
  const { transport, address, port, interface: nic } = wanted;
  const where = `${transport} port ${port} ${nic === undefined ? `of ${address}` : `on ${nic}`}`;
  switch (reason) {
    case 'EADDRINUSE':
      return new FarmError(
        'port.taken',
        `${where} is used by another program`,
        `find it with: ss ${transport === 'TCP' ? '-ltnp' : '-lunp'} 'sport = :${port}'${otherNfsServerHint(port)}`,
        cause,
      );
    case 'EACCES':
    case 'EPERM':
      return new FarmError(
        'port.privilege',
        `${where} may not be opened by this user`,
        transport === 'TCP'
          ? 'run as root or with CAP_NET_BIND_SERVICE, or choose a port above 1023'
          : 'run as root, or in a systemd unit with AmbientCapabilities=CAP_NET_BIND_SERVICE CAP_NET_RAW',
        cause,
      );
    case 'EADDRNOTAVAIL':
      return new FarmError(
        'address.absent',
        `${where}: this machine does not have the address ${address}`,
        'list its addresses with: ip -br address',
        cause,
      );
    default: {
      const message = `${where} cannot be opened: ${reason}`;
      return transport === 'TCP'
        ? new FarmError('port.failed', message, undefined, cause)
        : new FarmError('interface.bind', message, undefined, cause);
    }
  }
}
