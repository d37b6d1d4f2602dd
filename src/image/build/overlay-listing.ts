// Lists the files of a node with a root in RAM, and compares two such listings (src/agent/ram-root/README.md).
//
// A listing has two parts: the entries that all nodes share, which are most, and those that depend on tags. The shared
// part is listed, summed up and compared once for all nodes, so a further node costs only its own part.
import {
  byPath,
  contentDigest,
  type ListingChanges,
  type OverlayEntry,
  type OverlayListing,
} from '../../cluster/messages/server/overlay.ts';
import type { Base, Content } from '../../vfs/base.ts';
import type { TagClient } from '../../vfs/tags/tags.ts';
import { dataOf, type Found, findOverlay, type PathSet } from './overlay-files.ts';

interface PartChanges {
  readonly entries: readonly OverlayEntry[];
  readonly removed: readonly string[];
}

/** Entries sorted by path. It keeps no reference to their base, since a node's last listing outlives that. */
class Part {
  readonly entries: readonly OverlayEntry[];
  readonly contents: readonly (Content | undefined)[];
  readonly digest: string;
  private readonly changes = new WeakMap<Part, PartChanges>();

  constructor(found: readonly Found[]) {
    const listed = found.filter(isListed);
    this.entries = listed.map(entryOf);
    this.contents = listed.map(({ object }) => object.content);
    this.digest = contentDigest(JSON.stringify(this.entries));
  }

  changesSince(earlier: Part): PartChanges {
    return this.changes.getOrInsertComputed(earlier, () => {
      const left = new Map(earlier.entries.map((entry) => [entry.path, entry]));
      const entries = this.entries.filter((entry) => {
        const before = left.get(entry.path);
        left.delete(entry.path);
        return before === undefined || !isSameEntry(before, entry);
      });
      return { entries, removed: [...left.keys()] };
    });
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
  private readonly head: Pick<OverlayListing, 'version' | 'only'>;
  private readonly common: Part;
  private readonly own: Part;

  constructor(head: Pick<OverlayListing, 'version' | 'only'>, common: Part, own: Part) {
    this.head = head;
    this.common = common;
    this.own = own;
    this.digest = contentDigest(common.digest + own.digest);
  }

  whole(): OverlayListing {
    return this.listingOf([...this.common.entries, ...this.own.entries]);
  }

  changesSince(earlier: NodeListing): ListingChanges {
    const parts = [this.common.changesSince(earlier.common), this.own.changesSince(earlier.own)];
    const listing = this.listingOf(parts.flatMap(({ entries }) => entries));
    return { since: earlier.digest, listing, removed: parts.flatMap(({ removed }) => removed) };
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

/**
 * Lists the files of `overlayArchive`, or those that begin with one of `only`. Throws `FarmError` `overlay.size`.
 */
export function listOverlay(base: Base, client: TagClient, unpacked?: PathSet, only?: readonly string[]): NodeListing {
  const { common, own } = findOverlay(base, client, { unpacked, isPublic: false, only });
  const shared = commonParts.getOrInsertComputed(common, () => new Part(common));
  return new NodeListing({ version: base.version, only }, shared, new Part(own));
}
