// Opens UDP sockets, optionally bound to one interface.

import { type BindOptions, createSocket, type Socket } from 'node:dgram';
import type { Ipv4 } from '../addresses.ts';
import { FarmError, systemCode } from '../errors.ts';
import { bindError } from './bind-error.ts';
import { interfaceNameError } from './interface-name.ts';
import { bindToInterface } from './interface-socket.ts';
import { claimPassedSocket } from './passed-sockets.ts';

export interface UdpOptions {
  /**
   * Listen address. Use `0.0.0.0` to receive broadcasts: Linux does not deliver 255.255.255.255 to a socket bound to a
   * unicast address.
   */
  readonly address: Ipv4;
  /** Port to listen on; 0 lets the system choose. */
  readonly port: number;
  /** Restricts the socket to this interface, e.g. `eth1`. */
  readonly interface?: string | undefined;
  /** Allows sending to broadcast addresses. */
  readonly broadcast?: boolean;
  /**
   * Receive buffer in bytes, including kernel overhead. Capped at net.core.rmem_max unless `interface` is set and the
   * process has CAP_NET_ADMIN.
   */
  readonly receiveBuffer?: number;
}

/**
 * Binds a UDP/IPv4 socket. Throws `FarmError`: `port.taken`, `port.privilege`, `address.absent`, `interface.absent`,
 * `interface.bind`, `program.native`.
 */
export async function openUdp(options: UdpOptions): Promise<Socket> {
  const { address, port, broadcast, receiveBuffer } = options;
  // Bypassing the resolver makes sends immediate, and halves their cost.
  const socket = createSocket({ type: 'udp4', lookup: (host, _options, found) => found(null, host, 4) });
  try {
    const fd = boundDescriptor(options);
    await bind(socket, { ...(fd === undefined ? { port, address } : { fd }), exclusive: true });
    if (broadcast === true) socket.setBroadcast(true);
    // A bound descriptor may have a larger buffer than this call could set.
    if (receiveBuffer !== undefined && (fd === undefined || socket.getRecvBufferSize() < receiveBuffer))
      socket.setRecvBufferSize(receiveBuffer);
    return socket;
  } catch (error) {
    socket.close();
    const code = systemCode(error);
    if (error instanceof FarmError || code === undefined) throw error;
    if (code === 'ENODEV')
      throw new FarmError(
        'interface.absent',
        `there is no network interface ${options.interface}`,
        'list them with: ip -br link',
      );
    throw bindError({ ...options, transport: 'UDP' }, code, error);
  }
}

/** Returns the socket that systemd has passed, or a new one on the interface; undefined if node:dgram can bind. */
function boundDescriptor(options: UdpOptions): number | undefined {
  const { interface: name, address, port, receiveBuffer } = options;
  const passed = claimPassedSocket({ transport: 'udp', ...options });
  if (passed !== undefined || name === undefined) return passed;
  const refusal = interfaceNameError(name);
  if (refusal !== undefined) throw refusal;
  return bindToInterface(name, address, port, receiveBuffer);
}

function bind(socket: Socket, to: BindOptions): Promise<void> {
  return new Promise((resolve, reject) => {
    socket.once('error', reject);
    socket.bind(to, () => {
      socket.off('error', reject);
      resolve();
    });
  });
}
