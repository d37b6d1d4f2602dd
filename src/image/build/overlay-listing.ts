// Lists the files of a node with a root in RAM, and finds their changes since an earlier listing
// (src/agent/ram-root/README.md).
//
// A listing has two parts: the entries that all nodes share, which are most, and those that depend on tags. The shared
// part is listed, summed up and compared once for all nodes, so a further node costs only its own part. A listing's
// digest is those of its two parts, and each part has a history of the paths that have changed. So no earlier listing is
// kept, and a node gets only the changes however late it asks.
import { forEach, remembering, type Steps } from '../../base/steps.ts';
import {
  byPath,
  contentDigest,
  type ListingChanges,
  type OverlayEntry,
  type OverlayListing,
} from '../../cluster/messages/server/overlay.ts';
import type { Base, Content } from '../../vfs/base.ts';
import type { TagClient } from '../../vfs/tags/tags.ts';
import { dataOf, type Found, findingOverlay, type PathSet } from './overlay-files.ts';

/** The length of a part's digest, which is half of a listing's. */
const partDigestLength = 32;

/** Entries sorted by path. It keeps no reference to their base, which a history outlives. */
export class Part {
  readonly entries: readonly OverlayEntry[];
  readonly contents: readonly (Content | undefined)[];
  readonly digest: string;

  static *listing(found: readonly Found[]): Steps<Part> {
    const listed = found.filter(isListed);
    const entries: OverlayEntry[] = [];
    yield* forEach(listed, (each) => entries.push(entryOf(each)));
    const json = JSON.stringify(entries);
    yield;
    const contents = listed.map(({ object }) => object.content);
    return new Part(entries, contents, contentDigest(json).slice(0, partDigestLength));
  }

  private constructor(entries: Part['entries'], contents: Part['contents'], digest: string) {
    this.entries = entries;
    this.contents = contents;
    this.digest = digest;
  }

  entryAt(path: string): OverlayEntry | undefined {
    const entry = this.entries[this.countBefore(path)];
    return entry?.path === path ? entry : undefined;
  }

  /** Returns the number of entries before `path`. */
  countBefore(path: string): number {
    let low = 0;
    let high = this.entries.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.entries[middle]?.path ?? '') < path) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function changedPaths({ entries: before }: Part, { entries: after }: Part): readonly string[] {
  const paths: string[] = [];
  let at = 0;
  for (const entry of after) {
    for (let gone = before[at]; gone !== undefined && gone.path < entry.path; gone = before[++at])
      paths.push(gone.path);
    const earlier = before[at]?.path === entry.path ? before[at++] : undefined;
    if (earlier === undefined || !isSameEntry(earlier, entry)) paths.push(entry.path);
  }
  return [...paths, ...before.slice(at).map(({ path }) => path)];
}

/** The last state of a part, and the paths that have changed on the way there. */
class PartHistory {
  private last: Part;
  /** Each earlier state, oldest first, with the paths in which the next one differs. */
  private readonly steps: { readonly digest: string; readonly paths: readonly string[] }[] = [];

  constructor(first: Part) {
    this.last = first;
  }

  add(part: Part): void {
    const { last, steps } = this;
    this.last = part;
    if (part.digest === last.digest) return;
    steps.push({ digest: last.digest, paths: changedPaths(last, part) });
    // Changes that are longer than the part itself would save nothing.
    let count = steps.reduce((sum, { paths }) => sum + paths.length, 0);
    while (count > part.entries.length && steps.length > 1) count -= steps.shift()?.paths.length ?? 0;
  }

  /** Returns undefined for an unknown state. */
  changedSince(digest: string): readonly string[] | undefined {
    if (digest === this.last.digest) return [];
    const first = this.steps.findLastIndex((step) => step.digest === digest);
    return first < 0 ? undefined : this.steps.slice(first).flatMap(({ paths }) => paths);
  }
}

function isSameEntry(one: OverlayEntry, other: OverlayEntry): boolean {
  for (const key in one) if (Reflect.get(one, key) !== Reflect.get(other, key)) return false;
  return true;
}

/** Devices and pipes change only at a boot. */
function isListed({ object: { kind } }: Found): boolean {
  return kind === 'file' || kind === 'symlink' || kind === 'directory';
}

/** The digest of each content. Most contents stay the same objects when the overlays are rendered again. */
const digests = new WeakMap<Content, string>();

function entryOf({ path, object }: Found): OverlayEntry {
  const { uid, gid, size, target, content } = object;
  const mode = object.mode & 0o7777;
  if (object.kind === 'directory') return { path, mode, uid, gid, size: 0, kind: 'directory', content: '' };
  if (object.kind === 'symlink') return { path, mode, uid, gid, size: 0, kind: 'symlink', content: target ?? '' };
  const digestOf = (of: Content | undefined): string => contentDigest(dataOf(of));
  const digest = content === undefined ? digestOf(content) : digests.getOrInsertComputed(content, digestOf);
  return { path, mode, uid, gid, size, kind: 'file', content: digest };
}

export class NodeListing {
  /** Changes whenever the entries do. */
  readonly digest: string;
  readonly head: Pick<OverlayListing, 'version' | 'only'>;
  readonly common: Part;
  readonly own: Part;

  constructor(head: Pick<OverlayListing, 'version' | 'only'>, common: Part, own: Part) {
    this.head = head;
    this.common = common;
    this.own = own;
    this.digest = common.digest + own.digest;
  }

  whole(): OverlayListing {
    return this.listingOf([...this.common.entries, ...this.own.entries]);
  }

  /** Returns the listing with only its entries at these paths. */
  at(paths: readonly string[]): OverlayListing {
    return this.listingOf(paths.flatMap((path) => this.own.entryAt(path) ?? this.common.entryAt(path) ?? []));
  }

  /** Returns the content of the entry that has this index in the whole listing. */
  read(index: number): Buffer {
    const { common, own } = this;
    for (const [ownIndex, { path }] of own.entries.entries()) {
      const position = ownIndex + common.countBefore(path);
      if (position === index) return dataOf(own.contents[ownIndex]);
      if (position > index) return dataOf(common.contents[index - ownIndex]);
    }
    return dataOf(common.contents[index - own.entries.length]);
  }

  private listingOf(entries: OverlayEntry[]): OverlayListing {
    return { ...this.head, digest: this.digest, entries: entries.sort(byPath) };
  }
}

const commonParts = new WeakMap<readonly Found[], Part>();

/** Lists the files of `archivingOverlay`, or those that begin with one of `only`. Throws `FarmError` `overlay.size`. */
export function* listingOverlay(
  base: Base,
  client: TagClient,
  unpacked?: PathSet,
  only?: readonly string[],
): Steps<NodeListing> {
  const { common, own } = yield* findingOverlay(base, client, { unpacked, isPublic: false, only });
  const shared = yield* remembering(commonParts, common, Part.listing);
  return new NodeListing({ version: base.version, only }, shared, yield* Part.listing(own));
}

/** Remembers how the listings that nodes were given have changed since. */
export class ListingHistory {
  /** The histories of the shared parts, by version and selection. */
  private readonly common = new Map<string, Map<OverlayListing['only'], PartHistory>>();
  private readonly own = new Map<string, PartHistory>();

  /** Records `listing` as the node's current one. */
  add(node: string, { head, common, own }: NodeListing): void {
    const ofVersion = this.common.getOrInsertComputed(head.version, () => new Map());
    ofVersion.getOrInsertComputed(head.only, () => new PartHistory(common)).add(common);
    this.own.getOrInsertComputed(node, () => new PartHistory(own)).add(own);
  }

  /** Returns the changes from the listing with the digest `since`, if that is known, to the one that was just added. */
  changes(node: string, listing: NodeListing, since: string): ListingChanges | undefined {
    const { version, only } = listing.head;
    const common = this.common.get(version)?.get(only)?.changedSince(since.slice(0, partDigestLength));
    const own = this.own.get(node)?.changedSince(since.slice(partDigestLength));
    if (common === undefined || own === undefined) return undefined;
    const paths = [...new Set([...common, ...own])];
    const changed = listing.at(paths);
    const present = new Set(changed.entries.map(({ path }) => path));
    return { since, listing: changed, removed: paths.filter((path) => !present.has(path)) };
  }

  /** Forgets the versions and nodes that no longer exist. */
  keep(hasVersion: (version: string) => boolean, hasNode: (name: string) => boolean): void {
    for (const version of this.common.keys()) if (!hasVersion(version)) this.common.delete(version);
    for (const name of this.own.keys()) if (!hasNode(name)) this.own.delete(name);
  }
}
