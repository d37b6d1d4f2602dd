// Switches machines on by Wake-on-LAN: sends the magic packet of AMD's publication 20213 to a network card.
import { broadcastAddress, type Cidr, ipv4Any, ipv4Broadcast, type Mac, macBytes } from '../base/addresses.ts';
import { openUdp } from '../base/network/datagrams.ts';

/** UDP port 9, discard (RFC 863): cards look for the bytes anywhere in a frame, and nobody is to answer. */
const wakePort = 9;

/** Copies of each packet: one may be lost on its way, and no answer would tell. */
const repeats = 3;

/** Returns the payload of a magic packet: six bytes 0xff and the address of the card 16 times. */
export function magicPacket(card: Mac): Buffer {
  const address = macBytes(card);
  return Buffer.concat([Buffer.alloc(6, 0xff), ...Array.from({ length: 16 }, () => address)]);
}

/** The network of a machine that is to be woken. */
export interface WakeNetwork {
  readonly link: { readonly kind: 'direct' | 'relayed'; readonly interface: string };
  readonly subnet: Cidr;
}

/** Sends on the card that the node's network is on, or through the router to the network's broadcast address. Throws the errors of `openUdp` and of sending. */
export async function wake(card: Mac, { link, subnet }: WakeNetwork): Promise<void> {
  const isNear = link.kind === 'direct';
  const socket = await openUdp({ address: ipv4Any, port: 0, broadcast: true, ...(isNear ? { interface: link.interface } : {}) });
  try {
    const packet = magicPacket(card);
    const to = isNear ? ipv4Broadcast : broadcastAddress(subnet);
    for (let sent = 0; sent < repeats; sent++) {
      await new Promise<void>((resolve, reject) => socket.send(packet, wakePort, to, (error) => (error === null ? resolve() : reject(error))));
    }
  } finally {
    socket.close();
  }
}
