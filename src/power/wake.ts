// Sends Wake-on-LAN magic packets (AMD publication 20213).
import { broadcastAddress, type Cidr, ipv4Any, ipv4Broadcast, type Mac, macBytes } from '../base/addresses.ts';
import { openUdp } from '../base/network/datagrams.ts';

/** Discard port (RFC 863): NICs match the pattern anywhere in a frame, and no reply is wanted. */
const wakePort = 9;

/** The number of packets for a machine. Packets are unacknowledged and may be lost. */
const repeats = 3;

/** Six 0xff bytes, then the MAC address 16 times. */
export function magicPacket(mac: Mac): Buffer {
  const address = macBytes(mac);
  return Buffer.concat([Buffer.alloc(6, 0xff), ...Array.from({ length: 16 }, () => address)]);
}

/** The network of a machine that is to be woken. */
export interface WakeNetwork {
  readonly link: { readonly kind: 'direct' | 'relayed'; readonly interface: string };
  readonly subnet: Cidr;
}

/** Broadcasts on the network's NIC, or by directed broadcast through the router. Throws socket errors. */
export async function wake(mac: Mac, { link, subnet }: WakeNetwork): Promise<void> {
  const isDirect = link.kind === 'direct';
  const socket = await openUdp({
    address: ipv4Any,
    port: 0,
    broadcast: true,
    ...(isDirect ? { interface: link.interface } : {}),
  });
  try {
    const packet = magicPacket(mac);
    const to = isDirect ? ipv4Broadcast : broadcastAddress(subnet);
    for (let sent = 0; sent < repeats; sent++) {
      await new Promise<void>((resolve, reject) =>
        socket.send(packet, wakePort, to, (error) => (error === null ? resolve() : reject(error))),
      );
    }
  } finally {
    socket.close();
  }
}
