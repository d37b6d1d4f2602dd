// Announces an address with gratuitous ARP (RFC 5227 2.3), so that neighbours forget the machine that had it before.
import type { Ipv4 } from '../addresses.ts';
import type { FarmError } from '../errors.ts';
import { arpAnnouncement } from './arp.ts';
import { openFrameSocket } from './ethernet-frames.ts';

/** The number of announcements: more than one, in case a frame is lost. */
export const announcementCount = 3;
const intervalMs = 1000;

/** Announces in the background, and gives up after calling `onError`. Returns a function that stops it early. */
export function announceAddress(nic: string, address: Ipv4, onError: (error: FarmError) => void): () => Promise<void> {
  let timer: NodeJS.Timeout | undefined;
  const stop = (): Promise<void> => {
    clearTimeout(timer);
    return socket.close();
  };
  const announce = (frame: Buffer, left: number): void => {
    socket.send(frame);
    timer = setTimeout(() => (left > 1 ? announce(frame, left - 1) : void stop()), intervalMs);
  };
  const socket = openFrameSocket({
    interface: nic,
    etherType: 0,
    filter: [[0x06, 0, 0, 0]],
    groups: [],
    onFrame: () => {},
    onOpen: (ownMac) => announce(arpAnnouncement(ownMac, address), announcementCount),
    onLost: (error) => {
      onError(error);
      void stop();
    },
  });
  return stop;
}
