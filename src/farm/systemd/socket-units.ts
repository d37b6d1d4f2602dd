// Writes systemd.socket(5) units, with which systemd opens the sockets of `farm serve`, so that the server needs no root.
import { tiedName } from '../../base/network/passed-sockets.ts';
import { nfsPort } from '../../nfs/server.ts';
import { ntpPort } from '../../ntp/server.ts';
import { portmapPort } from '../../rpc/portmap/mappings.ts';
import type { Farm } from '../config/farm.ts';
import { hearsDhcp } from '../published/live.ts';

export interface UnitFile {
  /** The unit's file name, such as `farm.socket`. */
  readonly name: string;
  readonly text: string;
}

const service = 'farm.service';
const tftpPort = 69;
/** The ports of DHCP, and the port on which PXE ROMs ask a boot server. */
const dhcpPorts = [67, 4011];

/** Returns units for all sockets of the server, also for those that need no privileges: the first packet can start the server. */
export function socketUnits({ networks, httpPort, tls }: Pick<Farm, 'networks' | 'httpPort' | 'tls'>): readonly UnitFile[] {
  const direct = networks.flatMap((network) => (network.link.kind === 'direct' ? [{ network, card: network.link.interface }] : []));
  const addresses = direct.map(({ network }) => network.server);
  const streams = (port: number): readonly string[] => addresses.map((address) => `ListenStream=${address}:${port}`);
  const datagrams = (port: number): readonly string[] => addresses.map((address) => `ListenDatagram=${address}:${port}`);
  // FreeBind: the card may get its address later.
  const bound = ['FreeBind=yes', 'ReceiveBuffer=4M'];
  return [
    unit('farm.socket', 'TFTP, HTTP and NFS', [
      ...datagrams(tftpPort),
      ...streams(httpPort),
      ...(tls === undefined ? [] : streams(tls.port)),
      ...streams(nfsPort),
      ...datagrams(nfsPort),
      ...bound,
    ]),
    // The port mapper has its own unit, because the system's rpcbind may have the port. Then farm registers with rpcbind.
    unit('farm-portmap.socket', 'port mapper', [...streams(portmapPort), ...datagrams(portmapPort), ...bound]),
    // The same holds for the time, and chrony or ntpd.
    unit('farm-ntp.socket', 'time', [...datagrams(ntpPort), ...bound]),
    ...direct
      .filter(({ network }) => hearsDhcp(network, networks))
      .map(({ network: { name }, card }) =>
        unit(`farm-dhcp-${name}.socket`, `DHCP on ${card}`, [
          ...dhcpPorts.map((port) => `ListenDatagram=0.0.0.0:${port}`),
          `BindToDevice=${card}`,
          'Broadcast=yes',
          'ReceiveBuffer=4M',
          `FileDescriptorName=${tiedName}${card}`,
        ]),
      ),
  ];
}

function unit(name: string, what: string, lines: readonly string[]): UnitFile {
  const own = name === 'farm.socket' ? [] : [`Service=${service}`];
  const text = ['# Made by: farm unit --sockets', '[Unit]', `Description=farm: ${what}`, '', '[Socket]', ...lines, ...own];
  return { name, text: `${[...text, '', '[Install]', 'WantedBy=sockets.target'].join('\n')}\n` };
}
