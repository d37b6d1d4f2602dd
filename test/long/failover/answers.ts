// Asks each server by ARP, directly at its tap and so also behind a cut, whether it has an address. Prints the tap of
// each answer. Arguments: the address, then the taps.
import { ipv4 } from '../../../src/base/addresses.ts';
import { arpProbe, arpSender } from '../../../src/base/network/arp.ts';
import { openFrameSocket } from '../../../src/base/network/ethernet-frames.ts';

const [text = '', ...taps] = process.argv.slice(2);
const address = ipv4(text);
/** ETH_P_ALL: a bridge takes frames away before other sockets see them. */
const allEtherTypes = 3;

for (const tap of taps) {
  const socket = openFrameSocket({
    interface: tap,
    etherType: allEtherTypes,
    filter: [
      [0x28, 0, 0, 12],
      [0x15, 0, 1, 0x0806],
      [0x06, 0, 0, 60],
      [0x06, 0, 0, 0],
    ],
    groups: [],
    onFrame: (frame) => {
      const sender = arpSender(frame);
      // The last digit of a server's MAC address ends the name of its tap. Its broadcasts also pass the other tap.
      if (sender?.address === address && sender.mac.at(-1) === tap.at(-1)) console.log(tap);
    },
    onOpen: (ownMac) => setInterval(() => socket.send(arpProbe(ownMac, address)), 500),
    onLost: (error) => console.error(error.message),
  });
}
