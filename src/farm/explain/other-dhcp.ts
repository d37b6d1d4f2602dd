// Finds other DHCP servers by sending a DISCOVER from a fictitious machine and collecting offers (RFC 2131 3.1).
import { randomBytes } from 'node:crypto';
import type { Ipv4 } from '../../base/addresses.ts';
import { ipv4, ipv4FromNumber, macBytes } from '../../base/addresses.ts';
import { WireError } from '../../base/errors.ts';
import { type FilterInstruction, openFrameSocket } from '../../base/network/ethernet-frames.ts';
import { encodeUdpFrame } from '../../protocols/dhcp/frame.ts';
import { dhcpMessageTypes, option } from '../../protocols/dhcp/options.ts';
import { broadcastFlag, type DhcpPacket, decodePacket, encodePacket } from '../../protocols/dhcp/packet.ts';
import type { DhcpProbe } from './doctor-dhcp.ts';

/** Servers probe an address before offering it: ISC for one second, Windows for up to two. */
const offerTimeoutMs = 3000;
const retransmitMs = 1000;

const etherTypeIpv4 = 0x0800;
const broadcastMac = Buffer.alloc(6, 0xff);
const clientPort = 68;
const serverPort = 67;
/** Bytes before the DHCP message: Ethernet 14, IPv4 20 without options, UDP 8. */
const payloadAt = 42;
const addressAt = 26;

// BPF filter for UDP (frame byte 23 is 17) to port 68 (bytes 36-37). Assumes no IPv4 options, which DHCP servers do not
// send.
const offersOnly: readonly FilterInstruction[] = [
  [0x30, 0, 0, 23],
  [0x15, 0, 3, 17],
  [0x28, 0, 0, 36],
  [0x15, 0, 1, clientPort],
  [0x06, 0, 0, 0xffff],
  [0x06, 0, 0, 0],
];

/**
 * Returns the addresses of all servers that made an offer within three seconds, this farm's included. No lease is
 * taken.
 */
export async function probeDhcp(nic: string): Promise<DhcpProbe> {
  const servers = new Set<Ipv4>();
  const xid = randomBytes(4).readUInt32BE(0);
  const hardware = Buffer.concat([Buffer.of(0x02), randomBytes(5)]); // locally administered, so no real NIC has it
  let lost: string | undefined;
  const frameSocket = openFrameSocket({
    interface: nic,
    etherType: etherTypeIpv4,
    filter: offersOnly,
    groups: [],
    onOpen: () => {},
    onLost: (error) => {
      lost ??= error.message;
    },
    onFrame: (frame) => {
      const packet = readOffer(frame);
      if (packet?.xid === xid) servers.add(serverOf(packet, frame));
    },
  });
  try {
    await frameSocket.tried;
    if (frameSocket.address === undefined) return { kind: 'unheard', why: lost ?? `${nic} could not be opened` };
    const frame = discoverFrame(xid, hardware, macBytes(frameSocket.address));
    frameSocket.send(frame);
    await new Promise((resolve) => setTimeout(resolve, retransmitMs));
    frameSocket.send(frame);
    await new Promise((resolve) => setTimeout(resolve, offerTimeoutMs - retransmitMs));
    return { kind: 'heard', servers: [...servers] };
  } finally {
    await frameSocket.close();
  }
}

function discoverFrame(xid: number, hardware: Buffer, from: Buffer): Buffer {
  const zero = ipv4('0.0.0.0');
  const packet: DhcpPacket = {
    op: 'request',
    htype: 1,
    hops: 0,
    xid,
    secs: 0,
    flags: broadcastFlag,
    ciaddr: zero,
    yiaddr: zero,
    siaddr: zero,
    giaddr: zero,
    chaddr: hardware,
    sname: '',
    file: '',
    cookie: true,
    vendor: Buffer.alloc(0),
    options: new Map([
      [option.messageType, Buffer.of(dhcpMessageTypes.indexOf('DISCOVER'))],
      [option.parameterRequestList, Buffer.of(option.subnetMask, option.routers)],
    ]),
  };
  const payload = encodePacket(packet);
  return encodeUdpFrame({
    toHardware: broadcastMac,
    fromHardware: from,
    source: zero,
    destination: ipv4('255.255.255.255'),
    sourcePort: clientPort,
    destinationPort: serverPort,
    payload,
  });
}

/** Decodes an offer. Returns undefined for malformed data, which any host could send. */
function readOffer(frame: Buffer): DhcpPacket | undefined {
  try {
    return decodePacket(frame.subarray(payloadAt));
  } catch (error) {
    if (error instanceof WireError) return undefined;
    throw error;
  }
}

/** Returns option 54, or the source address for BOOTP servers. */
function serverOf(packet: DhcpPacket, frame: Buffer): Ipv4 {
  const identifier = packet.options.get(option.serverIdentifier);
  return ipv4FromNumber(identifier?.length === 4 ? identifier.readUInt32BE(0) : frame.readUInt32BE(addressAt));
}
