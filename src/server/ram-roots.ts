// Serves the overlays of nodes with a root in memory, and their changes. src/agent/ram-root/README.md explains how.
import { FarmError } from '../base/errors.ts';
import { readJson } from '../base/json/read.ts';
import type { HttpResponse } from '../boot/http/responses.ts';
import type { HttpRequest } from '../boot/http/server.ts';
import {
  decryptMessage,
  encryptMessage,
  imageIndependentPaths,
  maxRequestedBytes,
  type OverlayReply,
  type OverlayRequest,
  overlayPollMs,
  readOverlayRequest,
} from '../cluster/messages/server/overlay.ts';
import { type Node, tagClient } from '../config/farm.ts';
import { foldNames } from '../config/host-range.ts';
import { overlayArchive } from '../image/build/overlay-archive.ts';
import { ListingHistory, listOverlay, type NodeListing } from '../image/build/overlay-listing.ts';
import type { StatusProblem } from '../nodes/machines/status.ts';
import { disruptionCheck } from '../nodes/machines/status-response.ts';
import type { Base } from '../vfs/base.ts';
import type { ServerContext } from './feature-server.ts';

/** A node that has not asked for this long is off, or runs something else. */
const followingMs = 3 * overlayPollMs;

type Parts = Pick<ServerContext, 'live' | 'images' | 'bootTracker' | 'clock'>;

export class RamRoots {
  private readonly parts: Parts;
  /** The nodes' listings for the published farm. */
  private listings = new WeakMap<Base, Map<string, NodeListing>>();
  private readonly history = new ListingHistory();
  private readonly lastRequests = new Map<string, { readonly at: number; readonly notes: OverlayRequest['notes'] }>();
  /** The nodes whose overlays were too large at their last listing. */
  private readonly oversized = new Set<string>();

  constructor(parts: Parts) {
    this.parts = parts;
    parts.live.onPublish(({ byName }) => {
      this.listings = new WeakMap();
      this.history.keep(
        (version) => parts.images.exists(version),
        (name) => byName.has(name),
      );
    });
  }

  /** Returns the node's overlay.tar.gz. Throws `FarmError` `overlay.size`. */
  archive(base: Base, node: Node, withSecrets: boolean): Buffer {
    const client = tagClient(this.parts.live.published.farm, node);
    const unpacked = this.parts.images.unpackedPaths(base.version);
    // An edit may come before the agent's first request.
    if (withSecrets) this.history.add(node.name, listOverlay(base, client, unpacked));
    return overlayArchive(base, client, withSecrets ? 'listed' : 'world-readable', unpacked);
  }

  answer({ body }: HttpRequest, node: Node): HttpResponse {
    const encrypted = body?.toString() ?? '';
    for (const key of this.parts.bootTracker.sessions.keysOf(node)) {
      const json = decryptMessage(key, encrypted);
      if (json === undefined) continue;
      const request = readJson(json, readOverlayRequest);
      this.lastRequests.set(node.name, { at: this.parts.clock.now(), notes: request.notes });
      const reply = this.replyTo(request, node);
      if (reply !== undefined) return { kind: 'text', text: encryptMessage(key, reply, encrypted) };
      return { kind: 'error', status: 404, message: `the image of ${node.name} is not built` };
    }
    return { kind: 'error', status: 403, message: `the request is not encrypted with the key of ${node.name}` };
  }

  private replyTo({ version, digest, known, files }: OverlayRequest, node: Node): OverlayReply | undefined {
    const { images, bootTracker } = this.parts;
    // `farm image gc` does not spare the version of a root in RAM, since the node has its own copy.
    const own = images.exists(version) ? images.base(version) : undefined;
    const base = own ?? images.base(bootTracker.sessions.nextVersion(node) ?? version);
    if (base === undefined) return undefined;
    const listing = this.listings
      .getOrInsertComputed(base, () => new Map())
      // Today's agent must not replace one that runs on an outdated image's own Node.js.
      .getOrInsertComputed(node.name, () => this.list(base, node, own !== undefined && !images.lacksNode(version)));
    this.history.add(node.name, listing);
    if (listing.digest !== digest) {
      const changes = known === undefined ? undefined : this.history.changes(node.name, listing, known);
      return changes === undefined ? { listing: listing.whole() } : { changes };
    }
    if (files === undefined) return {};
    return { files: [...new Set(files)].map((index) => listing.read(index).toString('base64')) };
  }

  /** A revoked key must arrive even if the other files cannot. */
  private list(base: Base, node: Node, followsAll: boolean): NodeListing {
    const client = tagClient(this.parts.live.published.farm, node);
    const unpacked = this.parts.images.unpackedPaths(base.version);
    this.oversized.delete(node.name);
    try {
      if (followsAll) return listOverlay(base, client, unpacked);
    } catch (error) {
      if (!(error instanceof FarmError && error.code === 'overlay.size')) throw error;
      this.oversized.add(node.name);
    }
    return listOverlay(base, client, unpacked, imageIndependentPaths);
  }

  private isFollowing(name: string): boolean {
    return this.parts.clock.now() - (this.lastRequests.get(name)?.at ?? Number.NEGATIVE_INFINITY) < followingMs;
  }

  /** Lists the nodes with the same notes together. */
  problems(): readonly StatusProblem[] {
    const groups = new Map<string, { readonly hint: (names: string) => string; readonly nodes: string[] }>();
    for (const [name, { notes }] of this.lastRequests)
      for (const { message, hint } of this.isFollowing(name) ? describeNotes(notes, this.oversized.has(name)) : [])
        groups.set(message, { hint, nodes: [...(groups.get(message)?.nodes ?? []), name] });
    return [...groups].map(([message, { hint, nodes }]) => {
      const names = foldNames(nodes);
      return { check: disruptionCheck, reason: `${names}: ${message}`, hint: hint(names), nodes };
    });
  }
}

function describeNotes({ kept, replaced, large = [], failure }: OverlayRequest['notes'], isOversized: boolean) {
  const restart = (names: string): string => `farm power restart '${names}' --when-idle`;
  const notes: { readonly message: string; readonly hint: (names: string) => string }[] = [];
  if (kept.length > 0)
    notes.push({
      message: `the node's own changes hide the farm's new version of ${printable(kept.join(', '))}`,
      hint: (names) => `a root in RAM loses its changes at its next boot: ${restart(names)}`,
    });
  if (replaced.length > 0)
    notes.push({
      message: `accounts and keys follow farm.yaml, so farm has replaced the node's own ${printable(replaced.join(', '))}`,
      hint: () =>
        "the node's versions are in /var/lib/farm/replaced until its next boot; make such changes in farm.yaml",
    });
  if (large.length > 0)
    notes.push({
      message: `a running root in RAM fetches no file above ${maxRequestedBytes / 2 ** 20} MiB, such as ${printable(large.join(', '))}`,
      hint: (names) => `the next boot brings it: ${restart(names)}`,
    });
  if (isOversized)
    notes.push({
      message:
        'the overlays are too large for a root in RAM, which follows only accounts and keys, and with root: ram cannot boot again',
      hint: () => "add large files to the image's recipe instead, or boot these nodes with root: nfs",
    });
  if (failure?.startsWith('/') === true)
    notes.push({
      message: `the root in RAM cannot take the farm's new version of ${printable(failure)}`,
      hint: (names) => `free some of the node's memory, or run: ${restart(names)}`,
    });
  return notes;
}

/** The texts come from a node, and go to a terminal. */
function printable(text: string): string {
  return text.replace(/[^\x20-\x7e]/g, '?');
}
