// Serves the overlays of nodes with a root in memory, and their changes. src/agent/ram-root/README.md explains how.
import { FarmError } from '../base/errors.ts';
import { readJson } from '../base/json/read.ts';
import { SerialQueue } from '../base/serial-queue.ts';
import { remembering, runCooperatively, type Steps } from '../base/steps.ts';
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
import { archivingOverlay } from '../image/build/overlay-archive.ts';
import { ListingHistory, listingOverlay, type NodeListing } from '../image/build/overlay-listing.ts';
import type { StatusProblem } from '../nodes/machines/status.ts';
import { disruptionCheck } from '../nodes/machines/status-response.ts';
import type { Published } from '../overlays/live.ts';
import type { Base } from '../vfs/base.ts';
import type { OverlayFile } from '../vfs/graft.ts';
import type { TagClient } from '../vfs/tags/tags.ts';
import type { ServerContext } from './feature-server.ts';

/** A node that has not asked for this long is off, or runs something else. */
const followingMs = 3 * overlayPollMs;

type Parts = Pick<ServerContext, 'live' | 'images' | 'bootTracker' | 'clock'>;

/** A published farm, with the nodes' listings for it. Editions are numbered in the order of their publication. */
interface Edition {
  readonly number: number;
  readonly published: Published;
  readonly listings: WeakMap<Base, Map<string, NodeListing>>;
}

export class RamRoots {
  private readonly parts: Parts;
  /** Requests take turns, so that the work that they share is done once. */
  private readonly turns = new SerialQueue();
  private latest: Edition;
  /** The edition of the last turn. */
  private served: Edition;
  /** The trees of the versions, for each overlay. */
  private readonly bases = new WeakMap<readonly OverlayFile[], Map<string, Base>>();
  private readonly history = new ListingHistory();
  private readonly lastRequests = new Map<string, { readonly at: number; readonly notes: OverlayRequest['notes'] }>();
  /** The nodes whose overlays were too large at their last listing. */
  private readonly oversized = new Set<string>();

  constructor(parts: Parts) {
    this.parts = parts;
    this.latest = { number: 0, published: parts.live.published, listings: new WeakMap() };
    this.served = this.latest;
    parts.live.onPublish((published) => {
      this.latest = { number: this.latest.number + 1, published, listings: new WeakMap() };
      this.history.keep(
        (version) => parts.images.exists(version),
        (name) => published.byName.has(name),
      );
    });
    parts.bootTracker.onStep((node, { kind }) => {
      if (kind === 'menu' && node.profile.root !== 'nfs') this.prepare(node);
    });
  }

  /** Builds the archive while the node loads its kernel. Its own request then meets any error again, and reports it. */
  private prepare(node: Node): void {
    const version = this.parts.bootTracker.sessions.nextVersion(node);
    if (version === undefined || this.bases.get(this.latest.published.overlay)?.has(version)) return;
    void Promise.allSettled([this.archive(version, node, true)]);
  }

  /**
   * Runs `work` without blocking the server, on a farm that has all edits up to this call. It keeps the edition of the
   * last turn if that has them, or a series of edits would make each waiting request start again. Resolves to undefined
   * if the node has been removed.
   */
  private inTurn<Result>(
    { name }: Node,
    work: (edition: Edition, client: TagClient) => Steps<Result>,
  ): Promise<Result | undefined> {
    const { number } = this.latest;
    return this.turns.run(() => {
      if (this.served.number < number) this.served = this.latest;
      const { farm, byName } = this.served.published;
      const node = byName.get(name);
      return node && runCooperatively(work(this.served, tagClient(farm, node)));
    });
  }

  private *buildingBase({ published: { overlay } }: Edition, version: string): Steps<Base | undefined> {
    const known = this.bases.getOrInsertComputed(overlay, () => new Map());
    const base = known.get(version) ?? (yield* this.parts.images.buildingBase(version, overlay));
    if (base !== undefined) known.set(version, base);
    return base;
  }

  /** Returns the node's overlay.tar.gz; undefined for an unknown version. Throws `FarmError` `overlay.size`, `image.*`. */
  archive(version: string, node: Node, withSecrets: boolean): Promise<Buffer | undefined> {
    return this.inTurn(node, (edition, client) => this.archiving(edition, client, version, withSecrets));
  }

  private *archiving(
    edition: Edition,
    client: TagClient,
    version: string,
    withSecrets: boolean,
  ): Steps<Buffer | undefined> {
    const base = yield* this.buildingBase(edition, version);
    if (base === undefined) return undefined;
    const unpacked = this.parts.images.unpackedPaths(version);
    // An edit may come before the agent's first request.
    if (withSecrets) this.history.add(client.host, yield* listingOverlay(base, client, unpacked));
    return yield* archivingOverlay(base, client, withSecrets ? 'listed' : 'world-readable', unpacked);
  }

  async answer({ body }: HttpRequest, node: Node): Promise<HttpResponse> {
    const encrypted = body?.toString() ?? '';
    for (const key of this.parts.bootTracker.sessions.keysOf(node)) {
      const json = decryptMessage(key, encrypted);
      if (json === undefined) continue;
      const request = readJson(json, readOverlayRequest);
      this.lastRequests.set(node.name, { at: this.parts.clock.now(), notes: request.notes });
      const reply = await this.inTurn(node, (edition, client) => this.replying(edition, client, node, request));
      if (reply !== undefined) return { kind: 'text', text: encryptMessage(key, reply, encrypted) };
      return { kind: 'error', status: 404, message: `the image of ${node.name} is not built` };
    }
    return { kind: 'error', status: 403, message: `the request is not encrypted with the key of ${node.name}` };
  }

  private *replying(
    edition: Edition,
    client: TagClient,
    node: Node,
    request: OverlayRequest,
  ): Steps<OverlayReply | undefined> {
    const { version, digest, known, files } = request;
    const { images, bootTracker } = this.parts;
    // `farm image gc` does not spare the version of a root in RAM, since the node has its own copy.
    const own = images.exists(version) ? yield* this.buildingBase(edition, version) : undefined;
    const base = own ?? (yield* this.buildingBase(edition, bootTracker.sessions.nextVersion(node) ?? version));
    if (base === undefined) return undefined;
    const listings = edition.listings.getOrInsertComputed(base, () => new Map());
    // Today's agent must not replace one that runs on an outdated image's own Node.js.
    const listing = yield* remembering(listings, node.name, () =>
      this.listing(base, client, own !== undefined && !images.lacksNode(version)),
    );
    this.history.add(node.name, listing);
    if (listing.digest !== digest) {
      const changes = known === undefined ? undefined : this.history.changes(node.name, listing, known);
      return changes === undefined ? { listing: listing.whole() } : { changes };
    }
    if (files === undefined) return {};
    return { files: [...new Set(files)].map((index) => listing.read(index).toString('base64')) };
  }

  /** A revoked key must arrive even if the other files cannot. */
  private *listing(base: Base, client: TagClient, followsAll: boolean): Steps<NodeListing> {
    const unpacked = this.parts.images.unpackedPaths(base.version);
    this.oversized.delete(client.host);
    try {
      if (followsAll) return yield* listingOverlay(base, client, unpacked);
    } catch (error) {
      if (!(error instanceof FarmError && error.code === 'overlay.size')) throw error;
      this.oversized.add(client.host);
    }
    return yield* listingOverlay(base, client, unpacked, imageIndependentPaths);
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
        'the overlays are too large for a root in RAM, so it follows only accounts and keys; with root: stream its next boot is by NFS, and with root: ram that boot fails',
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
