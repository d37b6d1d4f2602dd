// Extracts one client's NFSv3 calls and their replies from a pcap file of TCP traffic.
import { readFileSync } from 'node:fs';
import { nfs } from './calls.mjs';

const nfsPort = 2049;

/** Reassembles each direction of each TCP connection into a byte stream. */
function streams(file) {
  const capture = readFileSync(file);
  if (capture.readUInt32LE(0) !== 0xa1b2c3d4 || capture.readUInt32LE(20) !== 1)
    throw new Error(`${file} is no little-endian pcap of Ethernet frames`);
  const found = new Map();
  for (let at = 24; at + 16 <= capture.length;) {
    const seconds = capture.readUInt32LE(at) + capture.readUInt32LE(at + 4) / 1e6;
    const length = capture.readUInt32LE(at + 8);
    const ip = capture.subarray(at + 16 + 14, at + 16 + length);
    at += 16 + length;
    if (ip.length < 40 || ip.readUInt8(0) >> 4 !== 4 || ip[9] !== 6) continue;
    const tcp = ip.subarray((ip.readUInt8(0) & 15) * 4, ip.readUInt16BE(2));
    const data = tcp.subarray((tcp.readUInt8(12) >> 4) * 4);
    const key = `${ip.toString('hex', 12, 20)}${tcp.toString('hex', 0, 4)}`;
    const stream = found.get(key) ?? {
      call: tcp.readUInt16BE(2) === nfsPort,
      client: `${tcp.readUInt16BE(0)}/${tcp.readUInt16BE(2)}`,
      segments: [],
    };
    found.set(key, stream);
    if (data.length > 0) stream.segments.push({ sequence: tcp.readUInt32BE(4), data, seconds });
  }
  return [...found.values()];
}

function* messages({ segments }) {
  const sorted = segments.sort((a, b) => (a.sequence - b.sequence) | 0 || b.data.length - a.data.length);
  let next = sorted[0]?.sequence;
  let bytes = Buffer.alloc(0);
  let record = [];
  for (const { sequence, data, seconds } of sorted) {
    const known = (next - sequence) | 0;
    if (known < 0)
      throw new Error(`${-known} bytes of the capture are missing; give tcpdump a larger buffer: -B 65536`);
    if (known >= data.length) continue;
    bytes = Buffer.concat([bytes, data.subarray(known)]);
    next = (sequence + data.length) >>> 0;
    while (bytes.length >= 4) {
      const mark = bytes.readUInt32BE(0);
      const end = 4 + (mark & 0x7fff_ffff);
      if (bytes.length < end) break;
      record.push(bytes.subarray(4, end));
      bytes = bytes.subarray(end);
      if (mark < 0x8000_0000) continue;
      yield { message: Buffer.concat(record), seconds };
      record = [];
    }
  }
}

export function opaqueAt(bytes, at) {
  const length = bytes.readUInt32BE(at);
  return { value: bytes.subarray(at + 4, at + 4 + length), next: at + 4 + length + (-length & 3) };
}

/** Returns the calls in the order in which they were sent. `reply` starts at the NFS status. */
export function readCalls(file) {
  const all = streams(file);
  const sentBy = (isClient) => all.filter(({ call }) => call === isClient).flatMap((stream) => [...messages(stream)]);
  const replies = new Map(sentBy(false).map((reply) => [reply.message.readUInt32BE(0), reply]));
  return sentBy(true)
    .filter(({ message }) => message.readUInt32BE(12) === nfs.program && message.readUInt32BE(16) === nfs.version)
    .sort((a, b) => a.seconds - b.seconds)
    .map(({ message, seconds }) => {
      const credentialEnd = opaqueAt(message, 28).next;
      const reply = replies.get(message.readUInt32BE(0));
      return {
        procedure: message.readUInt32BE(20),
        args: message.subarray(opaqueAt(message, credentialEnd + 4).next),
        seconds,
        reply: reply?.message.subarray(24),
        replySeconds: reply?.seconds,
      };
    });
}
