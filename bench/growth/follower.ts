// Sends the requests of a node with a root in memory, as its initramfs and src/agent/ram-root/follower.ts do. It writes
// no files and keeps no listing, so that a thousand of them fit into one process.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { gunzipSync } from 'node:zlib';
import { type Mac, macBytes } from '../../src/base/addresses.ts';
import {
  decryptMessage,
  encryptMessage,
  listingPath,
  type OverlayReply,
  overlayUpdatePath,
} from '../../src/cluster/messages/server/overlay.ts';
import { option, textValue } from '../../src/protocols/dhcp/options.ts';
import { encodePacket } from '../../src/protocols/dhcp/packet.ts';
import { message } from '../../test/protocols/dhcp/packets.ts';
import { askServer } from './served-farm.ts';

export interface ListedNode {
  readonly name: string;
  readonly address: string;
  readonly mac: Mac;
}

const unknownDigest = '0'.repeat(64);
const gzipHeader = Buffer.from('1f8b080000000000', 'hex');
/** The number of gzip members from the one that begins the listing to the end: src/image/build/overlay-archive.ts. */
const listingMembers = 4;

/** Returns the digest of the listing in an overlay.tar, without unpacking all of that. */
function digestIn(archive: Buffer): string {
  const starts = [archive.length];
  while (archive.subarray(0, gzipHeader.length).equals(gzipHeader) && starts.length <= listingMembers)
    starts.unshift(archive.lastIndexOf(gzipHeader, (starts[0] ?? 0) - 1));
  const tar = starts.length > 1 ? gunzipSync(archive.subarray(starts[0], starts[1])) : archive;
  const at = tar.lastIndexOf(`${listingPath}\0`);
  const digest = /"digest":"(\w{64})"/.exec(tar.toString('latin1', at, at + 1024))?.[1];
  if (digest === undefined) throw new Error('overlay.tar has no listing');
  return digest;
}

export class Follower {
  /** The size of all replies so far. */
  bytes = 0;
  private readonly node: ListedNode;
  private readonly key: Buffer;
  private readonly version: string;
  private digest = unknownDigest;

  constructor(node: ListedNode, key: Buffer, version: string) {
    this.node = node;
    this.key = key;
    this.version = version;
  }

  /** Proves a boot by DHCP, and fetches `file`, which is overlay.tar or overlay.tar.gz. */
  async boot(file: string): Promise<void> {
    const { name, address, mac } = this.node;
    const socket = createSocket({ type: 'udp4', reuseAddr: true });
    await using _ = socket;
    await once(socket.bind(68), 'listening');
    socket.setBroadcast(true);
    const discover = message('discover', [[option.vendorClass, textValue('farm-initramfs')]], {
      chaddr: macBytes(mac),
      flags: 0x8000,
    });
    socket.send(encodePacket(discover), 67, '10.77.255.255');
    await once(socket, 'message');
    const archive = await askServer({ path: `/boot/${name}/${file}`, localAddress: address });
    this.bytes += archive.length;
    this.digest = digestIn(archive);
  }

  /** Returns the index of each path in the listing, which is the same for all nodes of the benchmark. */
  async indexes(): Promise<ReadonlyMap<string, number>> {
    const { listing } = await this.ask(unknownDigest);
    return new Map(listing?.entries.map(({ path }, index) => [path, index]));
  }

  /** Returns the contents of the changed files. If the server sends the whole listing, those are at `expected`. */
  async update(indexes: ReadonlyMap<string, number>, expected: string): Promise<readonly string[]> {
    const { changes, listing = changes?.listing } = await this.ask(this.digest);
    if (listing === undefined) return [];
    this.digest = listing.digest;
    const changed = changes?.listing.entries.map(({ path }) => path) ?? [expected];
    const { files = [] } = await this.ask(
      this.digest,
      changed.flatMap((path) => indexes.get(path) ?? []),
    );
    return files.map((file) => Buffer.from(file, 'base64').toString());
  }

  private async ask(digest: string, files?: readonly number[]): Promise<OverlayReply> {
    const { key, version, node } = this;
    const body = encryptMessage(key, { version, digest, known: digest, files, notes: { kept: [], replaced: [] } });
    const reply = await askServer({ method: 'POST', path: overlayUpdatePath, localAddress: node.address }, body);
    this.bytes += reply.length;
    const json = decryptMessage(key, reply.toString(), body);
    if (json === undefined) throw new Error(`the server's reply to ${node.name} is not encrypted with its key`);
    return JSON.parse(json);
  }
}
