// Encodes and decodes gossip datagrams, authenticated by HMAC-SHA256 truncated to 128 bits (RFC 2104 5).
// The format is specific to farm:
//
// header   magic u32 | protocol u8 | kind u8 | cluster: length u8, ASCII | sender u16 | recipient u16
// ...      incarnation u64 | echo u64 | sequence u32 | subject u16 | claims u8 | entries u8
// claims   each: id u16 | state u8 | incarnation u64 | refutation u16
// entries  see cluster/entry.ts; the sender's own comes first
// HMAC     16 bytes, over all of the above
//
// Replay protection needs no clock: `echo` is the recipient's incarnation, which changes on every start, and
// `sequence` increases with each datagram within the sender's incarnation.

import { ByteReader, ByteWriter } from '../base/bytes.ts';
import { WireError } from '../base/errors.ts';
import { hmac, isSameSecret } from '../base/secrets.ts';
import { type Entry, entryBytes, readEntry, readId, readSafeInteger, writeEntry, writeSafeInteger } from './entry.ts';
import { agentProtocol } from './protocol.ts';

/** The largest datagram. It fits one Ethernet frame with IP, UDP and tunnel headers, so it is never fragmented. */
export const maxGossipBytes = 1400;

/** Long enough for any farm name. */
const maxClusterNameLength = 32;
const magic = 0x4641524d; // "FARM"
export const macBytes = 16;
const fixedBytes = 4 + 1 + 1 + 1 + 2 + 2 + 8 + 8 + 4 + 2 + 1 + 1 + macBytes;
const claimBytes = 13;

/**
 * `push`: state update, answered by `ack`; `ask`: request to probe `subject`; `relay`: `subject` just replied to the
 * sender; `leave`: the sender is leaving.
 */
const kinds = ['push', 'ack', 'ask', 'relay', 'leave'] as const;
export type Kind = (typeof kinds)[number];

/** Node states in ascending precedence, which breaks ties between claims with the same incarnation and refutation. */
const claimStates = ['alive', 'suspect', 'dead', 'left'] as const;
export type ClaimState = (typeof claimStates)[number];

/** One member's assertion about a node's state. */
export interface Claim {
  readonly id: number;
  readonly state: ClaimState;
  readonly incarnation: number;
  readonly refutation: number;
}

export interface Gossip {
  readonly kind: Kind;
  readonly cluster: string;
  readonly sender: number;
  /** Other nodes must ignore the datagram. */
  readonly recipient: number;
  /** Incarnation of the sender. */
  readonly incarnation: number;
  /** The recipient's incarnation as known to the sender; 0 if unknown. */
  readonly echo: number;
  /** Increases with each datagram within an incarnation. */
  readonly sequence: number;
  /** The node that `ask` and `relay` are about; the sender otherwise. */
  readonly subject: number;
  readonly claims: readonly Claim[];
  /** Facts about nodes; the sender's own come first. */
  readonly entries: readonly Entry[];
}

/** Returns true if a cluster may have this name: 1 to 32 letters, digits, dots and hyphens. */
export function isClusterName(text: string): boolean {
  return text.length <= maxClusterNameLength && /^[a-z0-9][a-z0-9.-]*$/i.test(text);
}

/** Space available for claims and entries. */
export function maxPayloadBytes(cluster: string): number {
  return maxGossipBytes - fixedBytes - cluster.length;
}

export function claimsBytes(count: number): number {
  return count * claimBytes;
}

/** Returns the number of bytes of the datagram. */
export function gossipBytes(gossip: Gossip): number {
  const body = gossip.entries.reduce((sum, { facts }) => sum + entryBytes(facts), claimsBytes(gossip.claims.length));
  return fixedBytes + gossip.cluster.length + body;
}

/** The caller must stay within `maxPayloadBytes`. */
export function encodeGossip(gossip: Gossip, key: Buffer): Buffer {
  const writer = new ByteWriter(maxGossipBytes);
  writer.u32(magic);
  writer.u8(agentProtocol);
  writer.u8(kinds.indexOf(gossip.kind) + 1);
  writer.u8(gossip.cluster.length);
  writer.put(Buffer.from(gossip.cluster, 'latin1'));
  writer.u16(gossip.sender);
  writer.u16(gossip.recipient);
  writeSafeInteger(writer, gossip.incarnation);
  writeSafeInteger(writer, gossip.echo);
  writer.u32(gossip.sequence);
  writer.u16(gossip.subject);
  writer.u8(gossip.claims.length);
  writer.u8(gossip.entries.length);
  for (const { id, state, incarnation, refutation } of gossip.claims) {
    writer.u16(id);
    writer.u8(claimStates.indexOf(state));
    writeSafeInteger(writer, incarnation);
    writer.u16(refutation);
  }
  for (const entry of gossip.entries) writeEntry(writer, entry);
  writer.put(computeHmac(writer.bytes(), key));
  return writer.bytes();
}

/**
 * Decodes a datagram signed with one of `keys`, checking the HMAC before reading past the header. Throws `WireError`
 * with `short`, `gossip.…` or `entry.…`.
 */
export function decodeGossip(bytes: Buffer, keys: readonly Buffer[]): Gossip {
  const reader = openDatagram(bytes, magic, 'gossip');
  const kind = kinds[reader.u8() - 1];
  const cluster = readCluster(reader);
  if (!hasValidHmac(bytes, keys))
    throw new WireError('gossip.key', reader.end, `made with another key than ours, for cluster ${cluster}`);
  if (kind === undefined) throw new WireError('gossip.kind', 5, `kind ${bytes[5]} of datagram is unknown`);
  const head = {
    kind,
    cluster,
    sender: readId(reader),
    recipient: readId(reader),
    incarnation: readSafeInteger(reader),
    echo: readSafeInteger(reader),
    sequence: reader.u32(),
    subject: readId(reader),
  };
  const claimCount = reader.u8();
  const entryCount = reader.u8();
  const claims = Array.from({ length: claimCount }, () => readClaim(reader));
  const entries = Array.from({ length: entryCount }, () => readEntry(reader));
  const [own] = entries;
  if (own !== undefined && (own.id !== head.sender || own.incarnation !== head.incarnation)) {
    throw new WireError(
      'gossip.own',
      reader.offset,
      `the first entry is of node ${own.id}, not of the sender ${head.sender} as it is now`,
    );
  }
  if (reader.left > 0)
    throw new WireError('gossip.trailing', reader.offset, `${reader.left} bytes after the last entry`);
  return { ...head, claims, entries };
}

/** Checks length, magic and protocol, and returns a reader for the rest up to the HMAC. */
export function openDatagram(bytes: Buffer, expectedMagic: number, what: string): ByteReader {
  if (bytes.length > maxGossipBytes)
    throw new WireError(`${what}.long`, maxGossipBytes, `${bytes.length} bytes is too long for ${what}`);
  const reader = new ByteReader(bytes, 0, Math.max(0, bytes.length - macBytes));
  if (reader.u32() !== expectedMagic) throw new WireError(`${what}.magic`, 0, `not ${what}`);
  const sent = reader.u8();
  if (sent !== agentProtocol)
    throw new WireError(`${what}.version`, 4, `version ${sent} of ${what}, this node speaks ${agentProtocol}`);
  return reader;
}

/** Returns true if the HMAC at the end of `bytes` was made with one of `keys`. */
export function hasValidHmac(bytes: Buffer, keys: readonly Buffer[]): boolean {
  const body = bytes.subarray(0, bytes.length - macBytes);
  const mac = bytes.subarray(bytes.length - macBytes);
  return keys.some((key) => isSameSecret(computeHmac(body, key), mac));
}

export function computeHmac(bytes: Buffer, key: Buffer): Buffer {
  return hmac(key, bytes).subarray(0, macBytes);
}

export function readCluster(reader: ByteReader): string {
  const at = reader.offset;
  const cluster = reader.take(reader.u8()).toString('latin1');
  if (!isClusterName(cluster)) throw new WireError('gossip.cluster', at, 'invalid cluster name');
  return cluster;
}

function readClaim(reader: ByteReader): Claim {
  const id = readId(reader);
  const state = claimStates[reader.u8()];
  if (state === undefined) throw new WireError('gossip.state', reader.offset - 1, `node ${id} has an invalid state`);
  return { id, state, incarnation: readSafeInteger(reader), refutation: reader.u16() };
}

/** Returns true if `claim` supersedes the recorded state of the same node. */
export function overrides(claim: Claim, held: Omit<Claim, 'id'>): boolean {
  if (claim.incarnation !== held.incarnation) return claim.incarnation > held.incarnation;
  if (claim.refutation !== held.refutation) return claim.refutation > held.refutation;
  return claimStates.indexOf(claim.state) > claimStates.indexOf(held.state);
}
