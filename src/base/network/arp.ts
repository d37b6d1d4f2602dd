// Detects address conflicts with ARP probes (RFC 5227 2.1.1), which host firewalls do not drop.
import { type Ipv4, ipv4Bytes, ipv4FromBytes, type Mac, macBytes, macFromBytes } from '../addresses.ts';
import { type FilterInstruction, openFrameSocket } from './ethernet-frames.ts';
import { type AddressProber, PendingProbes, type ProberOptions } from './probe.ts';

const etherTypeArp = 0x0806;
const frameBytes = 42;

/** Header fields of ARP: Ethernet (1), IPv4 (0x0800), and the lengths of their addresses. RFC 826. */
const arpHeader = Buffer.from([0, 1, 8, 0, 6, 4]);

// BPF filter: load the operation (ldh) and accept only replies.
const repliesOnly: readonly FilterInstruction[] = [
  [0x28, 0, 0, 20],
  [0x15, 0, 1, 2],
  [0x06, 0, 0, 0xffff],
  [0x06, 0, 0, 0],
];

/** Never throws: errors go to `onLost`, and the socket is opened again. */
export function openArp({
  interface: name,
  onOpen,
  onLost,
}: ProberOptions & { readonly interface: string }): AddressProber {
  let ownMac: Mac | undefined;
  const probes = new PendingProbes((address) => ownMac !== undefined && socket.send(arpProbe(ownMac, address)));
  const socket = openFrameSocket({
    interface: name,
    etherType: etherTypeArp,
    filter: repliesOnly,
    groups: [],
    onOpen: (address) => {
      ownMac = address;
      onOpen();
    },
    onLost: (error, retryMilliseconds) => {
      ownMac = undefined;
      probes.abandon();
      onLost(error, retryMilliseconds);
    },
    onFrame: (frame) => {
      const sender = arpSender(frame);
      if (sender !== undefined) probes.settle(sender.address, { kind: 'answered', by: sender.mac });
    },
  });
  return {
    tried: socket.tried,
    get isOpen() {
      return ownMac !== undefined;
    },
    probe: (address) => probes.probe(address),
    close: () => {
      ownMac = undefined;
      probes.abandon();
      return socket.close();
    },
  };
}

/** Builds a request with sender address 0.0.0.0, which leaves ARP caches unchanged. */
export function arpProbe(ownMac: Mac, address: Ipv4): Buffer {
  const frame = Buffer.alloc(frameBytes);
  frame.fill(0xff, 0, 6);
  macBytes(ownMac).copy(frame, 6);
  frame.writeUInt16BE(etherTypeArp, 12);
  arpHeader.copy(frame, 14);
  frame.writeUInt16BE(1, 20);
  macBytes(ownMac).copy(frame, 22);
  ipv4Bytes(address).copy(frame, 38);
  return frame;
}

/** Builds a request from and for `address`, which updates the ARP caches that have it. */
export function arpAnnouncement(ownMac: Mac, address: Ipv4): Buffer {
  const frame = arpProbe(ownMac, address);
  ipv4Bytes(address).copy(frame, 28);
  return frame;
}

/** Returns the sender of an ARP reply, or undefined for any other frame. */
export function arpSender(frame: Buffer): { readonly address: Ipv4; readonly mac: Mac } | undefined {
  if (frame.length < frameBytes || !frame.subarray(14, 20).equals(arpHeader) || frame.readUInt16BE(20) !== 2)
    return undefined;
  return { mac: macFromBytes(frame.subarray(22, 28)), address: ipv4FromBytes(frame.subarray(28, 32)) };
}
