// Sends the requests of a node with a root in memory, as src/agent/ram-root/follower.ts does, but writes no files.
import { once } from 'node:events';
import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import {
  decryptMessage,
  encryptMessage,
  type OverlayListing,
  type OverlayReply,
  overlayUpdatePath,
  updatedListing,
} from '../../src/cluster/messages/server/overlay.ts';
import { serverAddress } from './served-farm.ts';

export class Follower {
  /** The size of all replies so far. */
  bytes = 0;
  private readonly address: string;
  private readonly key: Buffer;
  private readonly version: string;
  private listing: OverlayListing | undefined;

  constructor(address: string, key: Buffer, version: string) {
    this.address = address;
    this.key = key;
    this.version = version;
  }

  /** Returns the contents of the changed files. The first call stands for the boot, and only gets the listing. */
  async update(): Promise<readonly string[]> {
    const before = this.listing;
    const listing = updatedListing(before, await this.ask());
    this.listing = listing ?? before;
    if (before === undefined || listing === undefined) return [];
    const contents = new Map(before.entries.map(({ path, content }) => [path, content]));
    const changed = listing.entries.flatMap(({ path, kind, content }, index) =>
      kind === 'file' && contents.get(path) !== content ? index : [],
    );
    const { files = [] } = await this.ask(changed);
    return files.map((file) => Buffer.from(file, 'base64').toString());
  }

  private async ask(files?: readonly number[]): Promise<OverlayReply> {
    const { key, version, address: localAddress } = this;
    const known = this.listing?.digest;
    const notes = { kept: [], replaced: [] };
    const body = encryptMessage(key, { version, digest: known ?? '0'.repeat(64), known, files, notes });
    const call = request({ host: serverAddress, localAddress, method: 'POST', path: overlayUpdatePath, agent: false });
    const [response] = await once(call.end(body), 'response');
    const reply = await text(response);
    this.bytes += reply.length;
    const json = decryptMessage(key, reply, body);
    if (json === undefined) throw new Error(`the server answered ${localAddress} with: ${reply.slice(0, 200)}`);
    return JSON.parse(json);
  }
}
