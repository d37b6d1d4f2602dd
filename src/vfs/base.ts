// The lower layer of a node's root: the image plus rendered overlays, immutable and shared by all nodes. Metadata is in
// memory; file data is in the image's files or rendered from templates.
import { isDeepStrictEqual } from 'node:util';
import { TagIndex } from './tags/tag-index.ts';
import type { TagClient } from './tags/tags.ts';
import type { Attributes, DirectoryEntry, Name, ObjectId } from './tree.ts';

/**
 * File data, in memory or on disk. `stamp` changes when the file is replaced; image files are immutable and have none.
 * `hash` is the beginning of the SHA-256 in an image's manifest.
 */
export type Content =
  | { readonly kind: 'bytes'; readonly bytes: Buffer }
  | { readonly kind: 'file'; readonly path: Buffer; readonly stamp?: string; readonly hash?: number | undefined };

/** Refers to a file on disk. The stamp uses ctime, because `cp -p` and `install -p` can preserve inode and mtime. */
export function fileBody(
  path: string,
  { ino, size, ctimeMs }: Readonly<Record<'ino' | 'size' | 'ctimeMs', number>>,
): Extract<Content, { readonly kind: 'file' }> {
  return { kind: 'file', path: Buffer.from(path), stamp: `${ino} ${size} ${ctimeMs}` };
}

export interface BaseObject extends Attributes {
  /** Directory of the first hard link. The root is its own parent. */
  readonly parent: ObjectId;
  /** Stored name of the first hard link, with its tag: `hostname$$HOST=n1$$`. */
  readonly name: Name;
  readonly target: string | undefined;
  readonly content: Content | undefined;
  readonly directory: BaseDirectory | undefined;
  /** Overlay source path; undefined for image objects. */
  readonly origin?: string | undefined;
}

/** An image with its rendered overlays. The ids of its objects are below `firstPrivateId`. */
export interface Base {
  /** The image and its version, `debian-13/4f2a90cc1b7e`. */
  readonly version: string;
  readonly root: ObjectId;
  object(id: ObjectId): BaseObject | undefined;
  readonly objectCount: number;
  readonly totalBytes: number;
}

/** First id for image objects. Ids double as READDIR cookies, where 1 and 2 are reserved for `.` and `..`. */
export const firstImageId: ObjectId = 16;
/** First id for rendered overlay objects. */
export const firstOverlayId: ObjectId = 0x4000_0000;
/** First id of the objects that nodes create. */
export const firstPrivateId: ObjectId = 0x8000_0000;
/** Highest object id, content id and cookie of a private tree. */
export const lastPrivateNumber = 0xffff_ffff;

/** The names in one directory of the base, with all tagged versions of each. */
export class BaseDirectory {
  private readonly entries: readonly DirectoryEntry[];
  private indexed: TagIndex<DirectoryEntry> | undefined;
  /** Entries in cookie order, cached on first listing. */
  private ordered: readonly DirectoryEntry[] | undefined;

  constructor(entries: readonly DirectoryEntry[]) {
    this.entries = entries;
  }

  /** The index is made at its first use, since a command or a node looks into few of the directories. */
  private get index(): TagIndex<DirectoryEntry> {
    if (this.indexed !== undefined) return this.indexed;
    this.indexed = new TagIndex();
    for (const entry of this.entries.toSorted((a, b) => a.cookie - b.cookie)) this.indexed.add(entry.name, entry);
    return this.indexed;
  }

  /** Entries by stored (tagged) name, in cookie order. */
  get raw(): ReadonlyMap<Name, DirectoryEntry> {
    return this.index.raw;
  }

  /** The index that resolves a name to a client's tagged version. */
  get tags(): Pick<TagIndex<DirectoryEntry>, 'candidates' | 'isTagged' | 'shownName'> {
    return this.index;
  }

  /**
   * Returns the entry that `client` sees under a plain name. `name$$$$` always means the file without a tag (tags(7)).
   */
  resolve(name: Name, client: TagClient): DirectoryEntry | undefined {
    return this.index.resolve(name, client);
  }

  /** Yields the entries after `cookie` that `client` sees, in cookie order and with tags stripped. */
  *visible(client: TagClient, cookie: number): Iterable<DirectoryEntry> {
    this.ordered ??= [...this.raw.values()];
    for (let index = firstAfter(this.ordered, cookie); index < this.ordered.length; index++) {
      const entry = this.ordered[index];
      if (entry === undefined) return;
      // Each name is listed with the cookie of the client's version.
      const plain = this.index.shownName(entry.name, client);
      if (plain !== undefined) yield plain === entry.name ? entry : { ...entry, name: plain };
    }
  }
}

/** Returns the index of the first entry with a greater cookie. */
function firstAfter(entries: readonly DirectoryEntry[], cookie: number): number {
  let low = 0;
  let high = entries.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((entries[middle]?.cookie ?? 0) > cookie) high = middle;
    else low = middle + 1;
  }
  return low;
}

/**
 * Compares an object before and after the overlays were rendered again. The time of a directory that they add to is a
 * hash of its entries (graft.ts), so those need no comparison.
 */
export function isSameBaseObject(one: BaseObject | undefined, other: BaseObject | undefined): boolean {
  if (one === other) return true;
  if (one === undefined || other === undefined) return false;
  return isDeepStrictEqual({ ...one, directory: undefined }, { ...other, directory: undefined });
}

/** Returns the stored path of an object, tags included, without a leading slash; empty for the root. */
export function basePath(base: Base, object: BaseObject): string {
  const parts: string[] = [];
  for (let at = object; at.id !== base.root;) {
    parts.push(at.name);
    const parent = base.object(at.parent);
    if (parent === undefined) break;
    at = parent;
  }
  return parts.reverse().join('/');
}

/** Returns the object at a stored path; undefined if the base has no such path. */
export function resolveBasePath(base: Base, path: string): BaseObject | undefined {
  let at = base.object(base.root);
  for (const part of path.split('/')) {
    if (part === '') continue;
    const entry = at?.directory?.raw.get(part);
    if (entry === undefined) return undefined;
    at = base.object(entry.id);
  }
  return at;
}
