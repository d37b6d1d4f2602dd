// Makes the answer of a time server to a client's request: SNTP, RFC 4330 section 6. Pure.

const packetBytes = 48;
const mode = { client: 3, server: 4 } as const;
/** The stratum that is customary for a server's own clock: clients prefer every source that is nearer to a reference. */
const stratum = 10;
/** The clock counts milliseconds: 2 to the power of -10 seconds. */
const precision = -10;
/** Seconds from 1900 to 1970. */
const epochOffset = 2_208_988_800;

/** Returns the answer at `now`, in milliseconds since 1970; undefined for anything but a client's request. No answer is longer than its request. */
export function ntpAnswer(request: Buffer, now: number): Buffer | undefined {
  if (request.length < packetBytes) return undefined;
  const version = (request.readUInt8(0) >> 3) & 7;
  if ((request.readUInt8(0) & 7) !== mode.client || version < 1 || version > 4) return undefined;
  const answer = Buffer.alloc(packetBytes);
  answer.set([(version << 3) | mode.server, stratum, request.readUInt8(2), precision]);
  answer.set([127, 127, 1, 1], 12); // the reference: a local clock
  request.copy(answer, 24, 40, 48);
  // Times of reference, reception and transmission. The seconds begin anew in 2036 (RFC 4330 section 3).
  for (const offset of [16, 32, 40]) {
    answer.writeUInt32BE((Math.floor(now / 1000) + epochOffset) % 2 ** 32, offset);
    answer.writeUInt32BE(Math.floor(((now % 1000) / 1000) * 2 ** 32), offset + 4);
  }
  return answer;
}
